//! Pages of other sites, which have a browser send requests with its user's cookies.

use std::time::Duration;

use bytes::Bytes;
use byzantine_harness::Service;
use byzantine_harness::exchange::Http;
use http::Request;
use http_body_util::Full;

use crate::common::target;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The status of a POST that counts, with these fields.
async fn posted(service: &Service, fields: &[(&str, &str)]) -> u16 {
    let url = format!("{}/slow", service.gateway(0));
    let request = Request::post(url).header("cookie", "session=1");
    let request = fields.iter().fold(request, |request, (name, value)| {
        request.header(*name, *value)
    });
    let request = request.body(Full::new(Bytes::from_static(b"0")));
    let request = request.expect("the test's fields are valid");
    let answer = Http::default().send(request, ANSWER_TIMEOUT).await;
    answer.expect("the gateway answers").status
}

#[tokio::test(flavor = "multi_thread")]
async fn other_sites_pages_change_nothing() {
    let mut service = target().start().await;
    let (own, evil) = (service.gateway(1), "https://evil.example");
    let refused: [&[(&str, &str)]; 3] = [
        &[("origin", evil), ("sec-fetch-site", "cross-site")],
        &[("origin", evil)],
        &[
            ("sec-fetch-site", "same-site"),
            ("origin", "http://localhost:3000"),
        ],
    ];
    for fields in refused {
        assert_eq!(posted(&service, fields).await, 403, "{fields:?}");
    }
    let rebound = format!("evil.example:{}", service.port());
    assert_eq!(
        posted(&service, &[("host", &rebound)]).await,
        421,
        "{rebound}"
    );
    let page = [("origin", own.as_str()), ("sec-fetch-site", "same-site")];
    assert_eq!(posted(&service, &page).await, 200, "the service's own page");
    let count = format!("{}/count", service.gateway(2));
    let count = Http::default().get(&count, ANSWER_TIMEOUT).await;
    assert_eq!(count.map(|count| count.text()), Ok("1\n".to_owned()));
    service.stop().await;
}
