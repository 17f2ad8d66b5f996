//! Reading lists whose length a peer tells: a count over the limit ends the reading before it costs
//! any memory. An entry may be 40 times as large in memory as on the wire.

use std::io::{Error, ErrorKind, Read};

use borsh::BorshDeserialize;

/// Reads a list of at most `MOST` entries.
pub(crate) fn at_most<T: BorshDeserialize, R: Read, const MOST: usize>(
    reader: &mut R,
) -> Result<Vec<T>, Error> {
    let count = u32::deserialize_reader(reader)?;
    let count = usize::try_from(count).ok().filter(|count| *count <= MOST);
    let count = count.ok_or_else(|| Error::new(ErrorKind::InvalidData, "a list is too long"))?;
    (0..count).map(|_| T::deserialize_reader(reader)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_longer_list_is_refused_by_its_count_alone() {
        let read = |list: &[u8]| at_most::<u8, _, 2>(&mut &borsh::to_vec(list).unwrap()[..]);
        assert_eq!(read(&[]).unwrap(), []);
        assert_eq!(read(&[1, 2]).unwrap(), [1, 2]);
        assert!(read(&[1, 2, 3]).is_err());
        assert!(at_most::<u8, _, 2>(&mut &u32::MAX.to_le_bytes()[..]).is_err());
    }
}
