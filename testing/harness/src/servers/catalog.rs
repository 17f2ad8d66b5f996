//! The servers and their command lines. `docs/guides/app-compatibility.md` explains every option.

/// A third-party server.
#[derive(Debug, Clone, Copy)]
pub struct Server {
    /// Its directory in `testing/acceptance/apps`.
    pub name: &'static str,
    /// The command after `byz run --`.
    pub(super) command: &'static str,
}

pub const SERVERS: &[Server] = &[
    Server::new("fastapi-sql", "uvicorn main:app --port {port}"),
    Server::new("django-admin", "python manage.py runserver {port}"),
    Server::new(
        "pypiserver",
        "pypi-server run -i 127.0.0.1 -p {port} -a . -P . --disable-fallback packages",
    ),
    Server::new("mcp-python", "python server.py {port}"),
    Server::new(
        "verdaccio",
        "verdaccio --config config.yaml --listen 127.0.0.1:{port}",
    ),
    Server::new(
        "radicale",
        "radicale --hosts 127.0.0.1:{port} --auth-type none --storage-filesystem-folder collections",
    ),
    Server::new(
        "wsgidav",
        "wsgidav --port {port} --root share --auth anonymous",
    ),
    Server::new("moto", "moto_server --port {port}"),
    Server::new(
        "jupyter",
        "jupyter server --port {port} --allow-root --IdentityProvider.token test-token",
    ),
];

impl Server {
    const fn new(name: &'static str, command: &'static str) -> Self {
        Self { name, command }
    }
}
