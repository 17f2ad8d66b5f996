//! `byz proxy` in front of all gateways of a service.

use std::process::{Command, Stdio};

use crate::Service;
use crate::console::Console;
use crate::eventually::eventually;
use crate::group::Group;
use crate::programs::program;

/// A running proxy. Dropping it ends the process.
pub(super) struct Proxy {
    url: String,
    _group: Group,
}

impl Proxy {
    pub(super) async fn start(service: &Service) -> Self {
        let (byz, data) = (program("byz"), service.data());
        let mut command = Command::new(&byz);
        // The guard ends the proxy if this process is killed.
        command.args(["guard", "--pid-file"]);
        command.arg(data.with_file_name("proxy.pid"));
        command.arg("--").arg(&byz).stdin(Stdio::piped());
        command.args(["proxy", "--listen", "127.0.0.1:0", "--policy"]);
        command.arg(service.policy_file());
        command.args(service.replicas().map(|replica| service.gateway(replica)));
        let console = Console::new(&data.with_file_name("proxy.log"));
        console.attach(&mut command);
        let group = Group::start(&mut command);
        let url = eventually("byz proxy listens", async || {
            let text = console.text();
            let (_, rest) = text.split_once("listening on ")?;
            Some(rest.split_once('\n')?.0.to_owned())
        });
        Self {
            url: url.await,
            _group: group,
        }
    }

    pub(super) fn url(&self) -> String {
        self.url.clone()
    }
}
