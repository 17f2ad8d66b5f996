//! A leaf of any kind has one form, and so has a field block.

use byzantine_proof::{BatchLeaf, FieldBlock, LegacyBlock, LegacyLeaf, ResponseLeaf};

pub(super) fn check(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    if let Ok(leaf) = ResponseLeaf::parse(text) {
        assert_eq!(leaf.to_text(), text);
    }
    if let Ok(leaf) = LegacyLeaf::parse(text) {
        assert_eq!(leaf.to_text(), text);
    }
    if let Ok(block) = LegacyBlock::parse(text) {
        assert_eq!(block.to_text(), text);
    }
    if let Ok(block) = FieldBlock::parse(text) {
        let fields = block.fields().iter().map(|it| (&*it.name, &*it.value));
        assert_eq!(
            FieldBlock::build(block.request_fields().clone(), fields).as_ref(),
            Ok(&block)
        );
    }
    if let Ok(leaf) = BatchLeaf::parse(text) {
        assert_eq!(leaf.to_text(), text);
    }
}
