//! A signed request as lines of text: its target, its key, and `name: value` for each field.

use byzantine_consensus::{Body, Request};
use byzantine_proof::{Client, IdempotencyKey, SignatureInput, key_hash};

pub(super) fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines();
    let (target, key) = (lines.next().unwrap_or("/"), lines.next().unwrap_or("k"));
    let fields = lines.filter_map(|line| line.split_once(": "));
    let request = Request {
        method: "GET".to_owned(),
        target: target.to_owned(),
        headers: fields
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        body: Body::of(Vec::new().into()),
        key: key.to_owned(),
    };
    let Ok(Some(signature)) = request.client_signature(|_| true) else {
        return;
    };
    // What passes has one form, and is remembered under the key that it is verified with.
    let input = SignatureInput::of(request.fields()).ok().flatten();
    let input = input.expect("a signature has an input");
    assert!(
        request
            .fields()
            .iter()
            .all(|it| input.includes_field(&it.0))
    );
    assert!(input.as_str().contains(&signature.client()));
    if let (Ok(signer), Ok(key)) = (signature.verify(), IdempotencyKey::new(key)) {
        let own = key_hash(&Client::Signer(signer), &key);
        assert_eq!(request.signer_key_hash(), Some(own));
    }
}
