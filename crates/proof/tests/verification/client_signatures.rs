//! Client signatures: the example of the specification, each rule, and seeded mutations.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use byzantine_proof::{
    Client, ClientSignatureError as Error, Digest, IdempotencyKey, OrderedRequest, Origin,
    PublicKey, SecretKey, SignatureInput, key_hash,
};
use sfv::{Dictionary, FieldType as _, Parser};

const ORIGIN: &str = "wallet.bank.example/0-0123456789abcdef";
const KEY: &str = "until-1800000000000-a";
const COVERED: &str = r#""@method" "@path" "@query" "idempotency-key" "content-digest""#;

#[derive(Debug, Clone, PartialEq)]
struct Sent {
    method: String,
    target: String,
    key: String,
    body: Vec<u8>,
    fields: Vec<(String, Vec<u8>)>,
}

fn ada() -> SecretKey {
    SecretKey::from_seed(Digest::of(b"byzantine test vector, client key of r0").as_bytes())
}

impl Sent {
    fn payment() -> Self {
        let mut sent = Self {
            method: "POST".into(),
            target: "/transfers?dry=1".into(),
            key: KEY.into(),
            body: br#"{"amount":5}"#.to_vec(),
            fields: vec![("content-type".into(), b"application/json".to_vec())],
        };
        let (key, origin) = (IdempotencyKey::new(KEY).unwrap(), Origin::parse(ORIGIN));
        sent.fields = sent.ordered(&key).sign(&ada(), &origin.unwrap()).unwrap();
        sent
    }

    /// A request with a signature over a base that is built here, with these parameters.
    fn by_hand(digest: &str, parameters: &str) -> Self {
        let parameters = format!("({COVERED}){parameters}");
        let base = format!(
            "\"@method\": GET\n\"@path\": /\n\"@query\": ?\n\"idempotency-key\": \"{KEY}\"\n\
             \"content-digest\": {digest}\n\"@signature-params\": {parameters}"
        );
        let signature = BASE64_STANDARD.encode(ada().sign(base.as_bytes()).as_bytes());
        let fields = [
            ("content-digest", digest.to_owned()),
            ("signature", format!("byzantine=:{signature}:")),
            ("signature-input", format!("byzantine={parameters}")),
        ];
        Self {
            method: "GET".into(),
            target: "/".into(),
            key: KEY.into(),
            body: Vec::new(),
            fields: fields
                .map(|(name, value)| (name.into(), value.into()))
                .into(),
        }
    }

    fn ordered<'a>(&'a self, key: &'a IdempotencyKey) -> OrderedRequest<'a> {
        OrderedRequest {
            method: &self.method,
            target: &self.target,
            key,
            content: Digest::of(&self.body),
            fields: &self.fields,
        }
    }

    fn client(&self) -> Result<Option<PublicKey>, Error> {
        let key = IdempotencyKey::new(&self.key).map_err(|_| Error::NoExpiry)?;
        let signature = self.ordered(&key).signature(|tag| tag == ORIGIN)?;
        signature.map(|it| it.verify()).transpose()
    }
}

fn empty_digest() -> String {
    format!("sha-256=:{}:", Digest::of(b"").to_base64())
}

fn usual() -> String {
    format!(";keyid=\"{}\";tag=\"{ORIGIN}\"", ada().public_key())
}

#[test]
fn the_example_in_the_specification_is_what_a_client_sends() {
    let (sent, page) = (
        Sent::payment(),
        include_str!("../../../../docs/proof-format.md"),
    );
    assert_eq!(sent.client(), Ok(Some(ada().public_key())));
    for (name, value) in &sent.fields {
        let line = format!("\n{name}: {}\n", String::from_utf8_lossy(value));
        assert!(page.contains(&line), "{line}");
    }
    let (input, key) = (SignatureInput::of(&sent.fields), IdempotencyKey::new(KEY));
    let (signer, key) = (Client::Signer(ada().public_key()), key.unwrap());
    assert_eq!(
        input.unwrap().unwrap().key_hash(&key),
        key_hash(&signer, &key)
    );
}

#[test]
fn optional_parameters_and_further_digests_are_accepted() {
    let more = ";created=1;alg=\"ed25519\";nonce=\"a;b,c\";expires=1800000000";
    let digests = format!("md5=:AAAA:, {}", empty_digest());
    let sent = Sent::by_hand(&digests, &format!("{more}{}", usual()));
    assert_eq!(sent.client(), Ok(Some(ada().public_key())));
}

#[test]
fn a_correctly_signed_request_that_breaks_a_rule_is_invalid() {
    let parameter = |name: &str| Error::Parameter { name: name.into() };
    let weak = BASE64_STANDARD.encode([&[1][..], &[0; 31]].concat());
    let (usual, key) = (usual(), ada().public_key().to_base64());
    let tag = String::new();
    for (parameters, error) in [
        (format!("{usual};alg=\"rsa-pss-sha512\""), Error::Algorithm),
        (format!("{usual};expires=1799999999"), Error::Expires),
        (format!("{usual};created=01"), parameter("created")),
        (format!("{usual};keyid=\"{key}\""), parameter("keyid")),
        (format!("{usual};role=\"admin\""), parameter("role")),
        (format!("{usual}, other=()"), Error::Input),
        (format!(";keyid=\"{key}\""), Error::Tag { tag }),
        (usual.replace(&key, "ada"), Error::KeyId),
        (usual.replace(&key, &weak), Error::WeakKey),
    ] {
        let sent = Sent::by_hand(&empty_digest(), &parameters);
        assert_eq!(sent.client(), Err(error), "{parameters}");
    }
    let other = format!("sha-256=:{}:", Digest::of(b"x").to_base64());
    for digest in ["sha-512=:AAAA:", "sha-256", "", &other] {
        assert_eq!(Sent::by_hand(digest, &usual).client(), Err(Error::Content));
    }
}

#[test]
fn what_the_base_cannot_tell_apart_is_invalid() {
    let edited = |edit: fn(&mut Sent)| {
        let mut sent = Sent::by_hand(&empty_digest(), &usual());
        edit(&mut sent);
        sent.client().unwrap_err()
    };
    let uncovered = |name: &str| Error::Uncovered { name: name.into() };
    assert_eq!(edited(|it| it.target.push('?')), Error::EmptyQuery);
    assert_eq!(edited(|it| it.key = "a".into()), Error::NoExpiry);
    assert_eq!(
        edited(|it| it.fields.push(it.fields[2].clone())),
        Error::Unsorted
    );
    let derived = edited(|it| it.fields.insert(0, ("@path".into(), Vec::new())));
    assert_eq!(derived, uncovered("@path"));
    let key = edited(|it| it.fields.insert(1, ("idempotency-key".into(), Vec::new())));
    assert_eq!(key, uncovered("idempotency-key"));
}

fn mutate(bytes: &mut Vec<u8>, random: &mut fastrand::Rng) {
    let (place, byte) = (random.usize(..=bytes.len()), random.u8(b' '..=b'~'));
    let byte = random.choice([&b" \t,;=\"\\()0?:"[..], &[byte; 6]].concat());
    match random.u8(..3) {
        0 if place < bytes.len() => drop(bytes.remove(place)),
        1 if place < bytes.len() => bytes[place] = byte.unwrap(),
        _ => bytes.insert(place, byte.unwrap()),
    }
}

#[test]
fn no_mutation_is_a_second_valid_request() {
    let (original, mut random) = (Sent::payment(), fastrand::Rng::with_seed(9421));
    for _ in 0..5000 {
        let mut sent = original.clone();
        let mut texts = [&sent.method, &sent.target, &sent.key].map(|it| it.clone().into_bytes());
        match random.usize(..12) {
            part @ 0..3 => mutate(&mut texts[part], &mut random),
            3 => mutate(&mut sent.body, &mut random),
            part => mutate(&mut sent.fields[part % 4].1, &mut random),
        }
        [sent.method, sent.target, sent.key] = texts.map(|it| String::from_utf8(it).unwrap());
        assert_eq!(
            matches!(sent.client(), Ok(Some(_))),
            sent == original,
            "{sent:?}"
        );
    }
}

#[test]
fn an_input_that_is_accepted_is_a_canonical_structured_field() {
    let original = format!("byzantine=({COVERED}){};created=10;nonce=\"n\"", usual());
    let (mut random, mut accepted) = (fastrand::Rng::with_seed(9651), 0);
    for _ in 0..20_000 {
        let mut value = original.clone().into_bytes();
        for _ in 0..random.u8(1..3) {
            mutate(&mut value, &mut random);
        }
        if SignatureInput::parse(&value).is_ok() {
            let parsed = Parser::new(&value).parse::<Dictionary>().unwrap();
            assert_eq!(parsed.len(), 1);
            assert_eq!(parsed.serialize().unwrap().as_bytes(), value);
            accepted += 1;
        }
    }
    assert!(accepted > 1000, "{accepted}");
}
