//! Writes many neighboring rows of a table at once.

use std::ops::Bound;

use redb::{CursorError, Key, Table, Value};

use super::Result;

/// Inserts or replaces rows. Where their keys ascend with no other row between them, each page is
/// built once, and not again for each row.
pub(super) fn insert_ascending<'a, K: Key + 'static, V: Value + 'static>(
    table: &mut Table<'_, K, V>,
    mut rows: impl Iterator<Item = (K::SelfType<'a>, V::SelfType<'a>)>,
) -> Result<()> {
    let mut next = rows.next();
    while let Some((key, value)) = next.take() {
        table.insert(&key, value)?;
        let mut cursor = table.lower_bound_mut(Bound::Excluded(&key))?;
        for row in rows.by_ref() {
            match cursor.insert_before(&row.0, &row.1) {
                Err(CursorError::UnorderedKey) => {
                    next = Some(row);
                    break;
                }
                inserted => inserted?,
            }
        }
        cursor.close()?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use redb::{Database, ReadableTable as _, TableDefinition};

    use super::*;

    const ROWS: TableDefinition<'_, (u8, u64), &[u8]> = TableDefinition::new("rows");

    #[test]
    fn runs_of_rows_are_stored_whatever_the_table_has_between_them() {
        let directory = tempfile::tempdir().unwrap();
        let database = Database::create(directory.path().join("rows")).unwrap();
        let (mut random, mut expected) = (fastrand::Rng::with_seed(1), BTreeMap::new());
        for _ in 0..40 {
            let mut rows = Vec::new();
            for _ in 0..random.usize(..5) {
                let (level, first) = (random.u8(..3), random.u64(..2000));
                for index in first..first + random.u64(..200) {
                    rows.push(((level, index), vec![random.u8(..); random.usize(..300)]));
                }
            }
            let write = database.begin_write().unwrap();
            let mut table = write.open_table(ROWS).unwrap();
            insert_ascending(&mut table, rows.iter().map(|(at, row)| (*at, &row[..]))).unwrap();
            expected.extend(rows);
            let stored = table.iter().unwrap().map(|it| it.unwrap());
            let stored = stored.map(|(at, row)| (at.value(), row.value().to_vec()));
            assert!(stored.eq(expected.clone()));
            drop(table);
            write.commit().unwrap();
        }
    }
}
