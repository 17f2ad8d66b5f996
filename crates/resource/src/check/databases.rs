//! Databases that the replicas would share, or that a pod would lose.

use std::net::IpAddr;
use std::sync::LazyLock;

use regex_lite::Regex;
use serde_json::Value;

use super::pods::{Place, places};
use crate::problem::{Problem, excerpt};

/// The variables that all replicas get. Those of `spec.overrides` belong to one.
const VARIABLES: [&str; 2] = ["spec.app.env[]", "spec.template.spec.containers[].env[]"];

const CONTAINERS: [&str; 2] = [
    "spec.template.spec.containers[]",
    "spec.template.spec.initContainers[]",
];

/// Where the usual images of databases keep their data.
const DATA_DIRECTORIES: [&str; 6] = [
    "/var/lib/postgresql",
    "/var/lib/pgsql",
    "/var/lib/mysql",
    "/data/db",
    "/bitnami/postgresql",
    "/bitnami/mariadb",
];

const OWN_DATABASE: &str = "give each replica its own: start it with the app, with its files in \
    spec.app.state.path, or name one for each replica in spec.overrides";

/// The warnings about a manifest's databases. None repeats a value, which may have a password.
pub(super) fn problems(manifest: &Value) -> Vec<Problem> {
    let variables = places(manifest, &VARIABLES, "").into_iter();
    let mut found: Vec<_> = variables.filter_map(|it| shared(manifest, it)).collect();
    let mounts = places(manifest, &CONTAINERS, "volumeMounts[]").into_iter();
    found.extend(mounts.filter_map(|it| ephemeral(manifest, it)));
    found
}

fn shared(manifest: &Value, (path, variable): Place<'_>) -> Option<Problem> {
    let name = variable["name"].as_str()?;
    let hosts = hosts(name, variable["value"].as_str()?)?;
    let is_remote = hosts.split(',').any(|it| !is_own(it));
    let own = places(manifest, &["spec.overrides[].env[]"], "").into_iter();
    let overridden = own.filter(|(_, it)| it["name"] == name).count();
    let spec = &manifest["spec"];
    let fewest = spec["faultTolerance"].as_u64().map(|it| 3 * it + 1);
    let replicas = spec["replicas"].as_u64().or(fewest).unwrap_or(4);
    // One replica may keep the common value.
    let is_common = overridden == 0 || overridden as u64 + 1 < replicas;
    let why = format!(
        "{} names a shared database outside the pod: every replica would repeat each write there, \
         and so would each replay",
        excerpt(name)
    );
    let is_shared = is_remote && is_common && replicas > 1;
    is_shared.then(|| Problem::new(format!("{path}.value"), "", why, OWN_DATABASE))
}

/// The hosts in a variable that names a database, separated by commas, and perhaps with ports.
fn hosts<'a>(name: &str, value: &'a str) -> Option<&'a str> {
    static FORMS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
        let kinds = "postgres|postgresql|postgis|mysql|mysql2|mariadb|rediss?|valkey|mongodb|mssql|sqlserver";
        [
            format!(r"(?i)^(?:jdbc:|r2dbc:)?(?:{kinds})(?:\+\w+)?://(?:.*@)?([^/?;#]*)"),
            r"(?i)^(?:.*[ ;])?(?:host|server)=([^ ;]+).*[ ;](?:dbname|database)=".to_owned(),
            r"^(?:PGHOST(?:ADDR)?|(?:\w+_)?(?:DB|DATABASE|POSTGRES|POSTGRESQL|MYSQL|MARIADB|REDIS|MONGO|MONGODB)_HOST)$"
                .to_owned(),
        ]
        .map(|it| Regex::new(&it).expect("it is constant"))
    });
    // Kubernetes may expand it to something else in each pod.
    if value.contains("$(BYZANTINE_REPLICA)") {
        return None;
    }
    let [url, keywords, host_variable] = &*FORMS;
    let parts = url.captures(value).or_else(|| keywords.captures(value));
    let hosts = parts.and_then(|it| it.get(1)).map(|it| it.as_str());
    hosts.or(host_variable.is_match(name).then_some(value))
}

/// Whether a host is in the pod, or is not known before Kubernetes has expanded it.
fn is_own(address: &str) -> bool {
    let host = match address.strip_prefix('[') {
        Some(rest) => rest.split(']').next(),
        None if address.parse::<IpAddr>().is_ok() => Some(address),
        None => address.split(':').next(),
    };
    let host = host.unwrap_or_default();
    let is_local = |it: IpAddr| it.is_loopback() || it.is_unspecified();
    host.is_empty()
        || host.starts_with(['/', '%', '$', '@'])
        || host.eq_ignore_ascii_case("localhost")
        || host.parse().is_ok_and(is_local)
}

fn ephemeral(manifest: &Value, (path, mount): Place<'_>) -> Option<Problem> {
    let directory = std::path::Path::new(mount["mountPath"].as_str()?);
    let mut volumes = places(manifest, &["spec.template.spec.volumes[]"], "").into_iter();
    let is_lost = DATA_DIRECTORIES.iter().any(|it| directory.starts_with(it))
        && volumes.any(|(_, it)| it["name"] == mount["name"] && it.get("emptyDir").is_some());
    let why = "a database keeps its data on an emptyDir, which no snapshot holds and no replay \
        resets: a new pod loses the data, and a restarted app writes it twice";
    let next = "start the database with the app, with its files in spec.app.state.path";
    is_lost.then(|| Problem::new(path, "", why, next))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn of_variable(variable: &str) -> Vec<Problem> {
        let (name, value) = variable.split_once('=').unwrap();
        problems(&json!({"spec": {"app": {"env": [{"name": name, "value": value}]}}}))
    }

    #[test]
    fn a_database_outside_the_pod_is_called_shared_without_its_password() {
        for variable in [
            "A=postgres://app:hunter2@db:5432/shop",
            "A=postgresql+psycopg://app:hunter2/@x@10.0.0.7/shop",
            "A=jdbc:mysql://db.shop.svc/shop?password=hunter2",
            "A=redis://:hunter2@[fd00::1]:6379",
            "A=mongodb://localhost,mongo-1/shop",
            "A=password=hunter2 host=db dbname=shop",
            "A=Server=db;Database=shop;Password=hunter2",
            "PGHOST=db",
            "WORDPRESS_DB_HOST=db:3306",
        ] {
            let found = of_variable(variable);
            assert_eq!(found.len(), 1, "{variable}");
            let text = found[0].to_string();
            assert!(text.contains("shared database") && !text.contains("hunter2"));
        }
    }

    #[test]
    fn a_replicas_own_database_passes() {
        for variable in [
            "A=postgres://app:secret@127.0.0.1:5432/shop",
            "A=postgres:///shop?host=/run/postgresql",
            "A=postgres://%2Frun%2Fpostgresql/shop",
            "A=mysql://LOCALHOST",
            "A=redis://[::1]:6379",
            "A=postgres://db/shop_$(BYZANTINE_REPLICA)",
            "A=postgres://$(HOST)/shop",
            "A=https://db.example",
            "PGHOST=/run/postgresql",
            "PGHOST=::1",
            "SMTP_HOST=mail",
        ] {
            assert_eq!(of_variable(variable), [], "{variable}");
        }
        let env = json!([{"name": "PGHOST", "value": "db"}]);
        let with = |count| json!({"spec": {"app": {"env": env}, "overrides": vec![json!({"env": env}); count]}});
        assert_eq!([2, 3].map(|it| problems(&with(it)).len()), [1, 0]);
    }

    #[test]
    fn only_the_data_of_a_database_must_not_be_on_an_empty_dir() {
        let mounts = ["/run/postgresql", "/var/lib/postgresql/data"];
        let mounts = mounts.map(|it| json!({"name": "v", "mountPath": it}));
        let pod = json!({"containers": [{"volumeMounts": mounts}], "volumes": [{"name": "v", "emptyDir": {}}]});
        let found = problems(&json!({"spec": {"template": {"spec": pod}}}));
        let paths: Vec<_> = found.iter().map(|it| it.path.as_str()).collect();
        assert_eq!(paths, ["spec.template.spec.containers[0].volumeMounts[1]"]);
    }
}
