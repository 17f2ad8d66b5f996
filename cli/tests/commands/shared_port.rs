//! All replicas' apps see one port, unless that would keep the command from working.

use std::collections::BTreeSet;
use std::net::TcpStream;

use crate::local::{Project, free_ports};
use crate::stand_in::until;

const FALLBACK: &str = "each replica's app gets its own port";

const RECORD: &str = r#"echo "$PORT $2" > "$1/port-$BYZANTINE_REPLICA""#;

/// Runs four replicas and the doctor. Returns how many ports the replicas' apps see, and whether
/// each command has warned.
fn ports_seen(script: &str) -> (usize, [bool; 2]) {
    let (project, first) = (Project::new(), free_ports());
    project.write("project/start.sh", &format!("{RECORD}\n{script}"));
    let app = format!(
        "--shared-path .. -- /bin/sh start.sh {} {{port}}",
        project.root.display()
    );
    let run = project.run(&format!("--port {first} {app}"));
    let ports = (0..4).map(|replica| {
        let listens = || TcpStream::connect(("127.0.0.1", first + 10 * replica + 3)).is_ok();
        until("an app on its documented port", listens);
        project.read(&format!("port-{replica}"))
    });
    let ports: BTreeSet<_> = ports.collect();
    drop(run);
    let (code, report) = project.byz(&format!("doctor --pause 0s {app}"));
    assert_eq!(code, 0, "{report}");
    let warned = [project.read("run.log"), report].map(|text| text.contains(FALLBACK));
    (ports.len(), warned)
}

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn apps_share_a_port_or_fall_back_to_their_own() {
    assert_eq!(ports_seen("exec python3 app.py"), (1, [false; 2]));
    // An app is refused unless one of its processes binds a socket with the library.
    let bypassing = r#"python3 -Sc 'import socket; socket.socket().bind(("", 0))'; exec env -u LD_PRELOAD python3 app.py"#;
    assert_eq!(ports_seen(bypassing), (4, [true; 2]));
    // The app would go on with the helper of another replica. Each value of PORT stands for one
    // port of a free block: the doctor's are ephemeral, so other tests may listen next to them.
    let second_port = format!(
        r#"echo "$PORT" >> "$1/starts"
SECOND=$(({} + $(grep -nx -m 1 "$PORT" "$1/starts" | cut -d : -f 1)))
PORT=$SECOND python3 app.py &
until bash -c ": < /dev/tcp/127.0.0.1/$SECOND" 2> /dev/null; do sleep 0.1; done
exec python3 app.py"#,
        free_ports()
    );
    assert_eq!(ports_seen(&second_port), (4, [true; 2]));
}
