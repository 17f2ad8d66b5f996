//! pypiserver, from the example manifest. Its state is one file for each package.

use byzantine_e2e::proxy::Proxy;
use byzantine_harness::programs;
use serde_json::Value;

use super::directory::App;

pub(super) struct Pypiserver;

impl App for Pypiserver {
    const PAGE: &str = "/health";

    fn manifest() -> Value {
        let path = programs::repository().join("examples/kubernetes/package-index.yaml");
        let text = std::fs::read_to_string(path).expect("the example can be read");
        serde_yaml::from_str(&text).expect("the example is YAML")
    }

    async fn open(_: &Proxy) -> Self {
        Self
    }

    async fn add(&mut self, proxy: &Proxy, name: &str) {
        let part = "--part\r\nContent-Disposition: form-data; name=";
        let form = format!(
            "{part}\":action\"\r\n\r\nfile_upload\r\n\
             {part}\"content\"; filename=\"{name}-1.0.tar.gz\"\r\n\r\n{name}\r\n--part--\r\n"
        );
        let headers = [("content-type", "multipart/form-data; boundary=part")];
        let response = proxy.send("POST", "/", &headers, form).await;
        assert_eq!(response.status, 200, "{}", response.text());
    }

    async fn list(&mut self, proxy: &Proxy) -> String {
        // The response has the file's content and its modification time.
        let first = "/packages/item0000-1.0.tar.gz";
        let file = proxy.send("GET", first, &[], String::new()).await;
        assert_eq!(file.text(), "item0000");
        let page = proxy.send("GET", "/simple/", &[], String::new()).await;
        page.text()
    }
}
