//! Django's admin site. Its state, sessions included, is one database file.

use std::collections::BTreeMap;

use byzantine_e2e::proxy::Proxy;
use byzantine_harness::exchange::Received;
use serde_json::{Value, json};

use super::directory::App;

const PASSWORD: &str = "admin-password";

/// A browser that is logged in.
pub(super) struct Django {
    cookies: BTreeMap<String, String>,
}

impl App for Django {
    const PAGE: &str = "/admin/login/";

    fn manifest() -> Value {
        json!({
            "apiVersion": "byzantine.dev/v1alpha1",
            "kind": "ByzantineService",
            "metadata": {"name": "django"},
            "spec": {"app": {
                "image": "registry.invalid/byzantine/django:dev",
                "command": ["/usr/bin/python3", "start_django.py"],
                "env": [{"name": "DJANGO_SUPERUSER_PASSWORD", "value": PASSWORD}],
                "state": {"type": "Directory", "path": "/data"},
            }},
        })
    }

    async fn open(proxy: &Proxy) -> Self {
        let cookies = BTreeMap::new();
        let mut browser = Self { cookies };
        let fields = format!("username=admin&password={PASSWORD}");
        browser.submit(proxy, Self::PAGE, &fields).await;
        browser
    }

    async fn add(&mut self, proxy: &Proxy, name: &str) {
        let fields = format!("name={name}");
        self.submit(proxy, "/admin/auth/group/add/", &fields).await;
    }

    async fn list(&mut self, proxy: &Proxy) -> String {
        // The first page also shows the messages about added groups.
        self.send(proxy, "GET", "/admin/", "").await;
        let page = self.send(proxy, "GET", "/admin/auth/group/", "").await;
        page.text()
    }
}

impl Django {
    async fn submit(&mut self, proxy: &Proxy, page: &str, fields: &str) {
        let form = self.send(proxy, "GET", page, "").await;
        assert_eq!(form.status, 200, "{}", form.text());
        let fields = format!("{fields}&csrfmiddlewaretoken={}", self.cookies["csrftoken"]);
        let result = self.send(proxy, "POST", page, &fields).await;
        assert_eq!(result.status, 302, "{}", result.text());
    }

    async fn send(&mut self, proxy: &Proxy, method: &str, page: &str, body: &str) -> Received {
        let cookies = self.cookies.iter();
        let cookies: Vec<_> = cookies.map(|(name, it)| format!("{name}={it}")).collect();
        let cookies = cookies.join("; ");
        let headers = [
            ("cookie", cookies.as_str()),
            ("content-type", "application/x-www-form-urlencoded"),
        ];
        let response = proxy.send(method, page, &headers, body.to_owned()).await;
        let fields = response.headers.iter();
        for (_, value) in fields.filter(|(name, _)| name == "set-cookie") {
            let text = String::from_utf8_lossy(value);
            let pair = text.split(';').next().and_then(|it| it.split_once('='));
            let (name, value) = pair.expect("a cookie has a name and a value");
            self.cookies
                .insert(name.trim().to_owned(), value.to_owned());
        }
        response
    }
}
