//! Spring Boot with a file of H2. Each item has a random ID, a random number and a time.

use byzantine_e2e::proxy::Proxy;
use serde_json::{Value, json};

use super::directory::App;

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

pub(super) struct SpringBoot {
    /// The items as they were returned when they were added.
    added: Vec<Value>,
}

impl App for SpringBoot {
    const PAGE: &str = "/items";
    const PROGRAM: &str = "java";

    fn manifest() -> Value {
        json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "shop"},
            "spec": {"app": {
                "image": "registry.invalid/byzantine/spring-boot:dev",
                "command": ["/usr/bin/java", "-jar", "/app/shop.jar"],
                "state": {"type": "Directory", "path": "/data"},
            }},
        })
    }

    fn entry(name: &str) -> String {
        format!("\"name\":\"{name}\"")
    }

    async fn open(_: &Proxy) -> Self {
        Self { added: Vec::new() }
    }

    async fn add(&mut self, proxy: &Proxy, name: &str) {
        let draft = json!({"name": name}).to_string();
        let response = proxy.send("POST", Self::PAGE, &JSON, draft).await;
        assert_eq!(response.status, 201, "{}", response.text());
        let item = serde_json::from_str(&response.text());
        self.added.push(item.expect("the item is JSON"));
    }

    async fn list(&mut self, proxy: &Proxy) -> String {
        // The error page has a timestamp.
        let missing = proxy.send("GET", "/missing", &[], String::new()).await;
        assert_eq!(missing.status, 404, "{}", missing.text());
        let page = proxy.send("GET", Self::PAGE, &[], String::new()).await;
        let listed: Vec<Value> = serde_json::from_str(&page.text()).expect("the list is JSON");
        assert_eq!(listed, self.added);
        page.text()
    }
}
