//! Properties of saved files over random bodies.

use byzantine_proof::SavedFile;

fn body(random: &mut fastrand::Rng) -> Vec<u8> {
    let letter = |_| random.choice(*b"ab0 \r\n\0\xff").unwrap();
    let body: Vec<u8> = (0..40).map(letter).collect();
    body[..random.usize(..40)].to_vec()
}

#[test]
fn only_line_ends_beyond_the_content_length_are_ever_dropped() {
    let (mut random, mut dropped) = (fastrand::Rng::with_seed(1), 0);
    for _ in 0..5000 {
        let (sent, added) = (body(&mut random), body(&mut random));
        let prefix = random.choice(["", "\u{feff}", "\n", "\u{feff}\r\n\n"]);
        let (prefix, length) = (prefix.unwrap(), sent.len());
        let head = format!("{prefix}HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n");
        let bytes = [head.as_bytes(), &sent, &added].concat();
        let file = SavedFile::new(&bytes);
        let response = file.response().unwrap();
        assert_eq!(response.body, [&sent[..], &added].concat());
        let harmless = !added.is_empty() && added.iter().all(|byte| b"\r\n".contains(byte));
        let delimited = response.without_added_line_ends().map(|it| it.body);
        assert_eq!(delimited, harmless.then_some(&sent[..]));
        dropped += usize::from(harmless);
    }
    assert!(dropped > 10, "{dropped}");
}
