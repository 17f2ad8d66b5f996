//! A gateway that orders its own variants of signed requests, ahead of the true ones if it can.

use bytes::Bytes;
use byzantine_consensus::{Body, Frame, Request};

use super::requests::made_up;
use super::simple::{adds, says, to_all};
use super::{Attack, Scene};
use crate::random::Random;

/// Puts a variant before each signed request of its own clients, and repeats and varies those that
/// it has heard of. It comes to an end, so that a run does.
pub(super) fn forge_client() -> impl Attack {
    let mut forgeries = 0..300;
    let ahead = says(move |scene, _, frames| {
        for frame in frames.iter_mut() {
            if let Frame::Requests(all) = frame
                && forgeries.next().is_some()
            {
                let own = signed(all.iter().map(|it| &it.request));
                let variants = variants(scene, &own);
                all.splice(..0, scene.submitted(variants));
            }
        }
    });
    let mut rounds = 0..60;
    let later = adds(300, move |scene| {
        let heard = signed(scene.heard.requests().rev());
        heard.first().and_then(|_| rounds.next())?;
        let replayed = heard.iter().map(Request::encode);
        let variants = variants(scene, &heard);
        Some(to_all([
            scene.requests(variants.into_iter().chain(replayed))
        ]))
    });
    (ahead, later)
}

/// The first few that are signed.
fn signed<'a>(requests: impl Iterator<Item = &'a Bytes>) -> Vec<Request> {
    let decoded = requests.take(16).filter_map(|it| Request::decode(it));
    let signed = decoded.filter(|it| it.signer_key_hash().is_some());
    signed.take(2).collect()
}

fn variants(scene: &mut Scene<'_>, requests: &[Request]) -> Vec<Bytes> {
    let vary = |request: &Request| variant(request.clone(), scene.random).encode();
    requests.iter().map(vary).collect()
}

fn variant(mut request: Request, random: &mut Random) -> Request {
    match random.below(7) {
        // It runs, as an anonymous call, so it must change nothing that the checkers count.
        0 => return made_up(request.key),
        1 => request.target.push('?'),
        2 => request.target.push('0'),
        3 => request.key.push('0'),
        4 => request.body = Body::of(Bytes::from_static(b"forged")),
        5 => request.headers.insert(0, ("a".to_owned(), Vec::new())),
        _ => {
            let input = request
                .headers
                .iter_mut()
                .find(|it| it.0 == "signature-input");
            input.expect("it is signed").1.insert(0, b' ');
        }
    }
    request
}
