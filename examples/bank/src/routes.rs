//! Which handler serves which method and path.

use rusqlite::Connection;
use serde_json::json;

use crate::answer::{Answer, Code, Result};
use crate::call::Call;
use crate::limits::MAX_BODY_BYTES;
use crate::names::key_in_url;
use crate::settlement::{ACCEPTED, REJECTED};
use crate::{
    capacity, currencies, listing, orders, page, peers, receipt, settlement, totals, wallets,
};

const METHODS: [&str; 3] = ["GET", "POST", "PUT"];

type Handler<'a> = Box<dyn FnOnce(&Connection, &Call<'_>) -> Result<Answer> + 'a>;

pub(crate) fn answer(database: &Connection, call: &Call<'_>) -> Result<Answer> {
    if call.request.body().len() > MAX_BODY_BYTES {
        return Code::TooLarge.refuse(format!("a body can have at most {MAX_BODY_BYTES} bytes"));
    }
    let method = match call.request.method().as_str() {
        "HEAD" => "GET",
        other => other,
    };
    let path = call.request.uri().path();
    let segments: Vec<_> = path.split('/').skip(1).collect();
    if let Some(handler) = route(method, &segments) {
        return handler(database, call);
    }
    let allowed = METHODS.into_iter();
    let allowed: Vec<_> = allowed
        .filter(|it| route(it, &segments).is_some())
        .collect();
    if allowed.is_empty() {
        return Code::NotFound.refuse("there is no such route; the bank's README lists them");
    }
    let allowed = allowed.join(", ");
    let mut answer = Code::Method.answer(&format!("this path takes only {allowed}"));
    answer.headers.push(("allow".to_owned(), allowed));
    Ok(answer)
}

fn route<'a>(method: &str, segments: &'a [&'a str]) -> Option<Handler<'a>> {
    Some(match (method, segments) {
        ("GET", ["healthz"]) => Box::new(|_, _| Ok(Answer::ok(&json!({ "status": "ok" })))),
        ("GET", ["totals"]) => Box::new(|database, _| totals::show(database)),
        ("PUT", ["capacity"]) => Box::new(capacity::put),
        ("GET", ["banks"]) => Box::new(peers::list),
        ("GET", ["banks", name]) => Box::new(|database, _| peers::show(database, name)),
        ("PUT", ["banks", name]) => Box::new(|database, call| peers::put(database, call, name)),
        ("POST", ["banks", name, "epochs"]) => {
            Box::new(|database, call| peers::follow(database, call, name))
        }
        ("PUT", ["banks", name, "recoveries"]) => {
            Box::new(|database, call| peers::accept(database, call, name))
        }
        ("POST", ["currencies"]) => Box::new(currencies::issue),
        ("GET", ["wallets"]) => Box::new(wallets::search),
        // A key in standard base64 can contain slashes.
        ("GET", ["wallets", key @ ..]) => {
            Box::new(|database, _| wallets::show(database, &key_in_url(&key.join("/"))?))
        }
        ("PUT", ["wallets", key @ ..]) if !key.is_empty() => {
            Box::new(|database, call| wallets::rename(database, call, &key_in_url(&key.join("/"))?))
        }
        ("GET", ["orders"]) => Box::new(listing::list),
        ("POST", ["orders"]) => Box::new(settlement::place),
        ("GET", ["orders", id]) => {
            Box::new(|database, _| Ok(receipt::issue(&orders::get(database, id)?)))
        }
        ("POST", ["orders", id, "accept"]) => {
            Box::new(|database, call| settlement::decide(database, call, id, ACCEPTED))
        }
        ("POST", ["orders", id, "reject"]) => {
            Box::new(|database, call| settlement::decide(database, call, id, REJECTED))
        }
        ("POST", ["receipts"]) => Box::new(settlement::redeem),
        ("POST", ["expired"]) => Box::new(settlement::expire),
        ("GET", _) => {
            let file = page::asset(&format!("/{}", segments.join("/")))?;
            Box::new(|_, _| Ok(file.into()))
        }
        _ => return None,
    })
}
