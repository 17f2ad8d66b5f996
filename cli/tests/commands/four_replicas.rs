//! `byz run` starts four replicas, and `byz call` verifies their response.

use crate::local::{Project, free_ports};

#[test]
fn four_replicas_certify_a_response() {
    let (project, port) = (Project::new(), free_ports());
    let _run = project.run(&format!("--port {port} -- python3 -S app.py"));
    let call = format!("call http://127.0.0.1:{port}/clock --policy ../data/policy --timeout 5m");
    let (code, printed) = project.byz(&call);
    assert!(code == 0 && printed.contains(" of 4"), "{printed}");
}
