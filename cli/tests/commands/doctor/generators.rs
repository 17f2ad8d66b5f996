//! The doctor names a generator that bypasses the preloaded library, if a random value differs.

use std::process::Command;

use serde_json::Value;

use super::{doctor, kinds, project};

const LIBRARY: &str = "#include <immintrin.h>
unsigned long long draw(void) {
    unsigned long long value;
    while (!_rdrand64_step(&value)) {}
    return value;
}";

const APP: &str = "import ctypes, secrets
draw = ctypes.CDLL('./libdraw.so').draw
draw.restype = ctypes.c_uint64
secrets.token_hex = lambda _: f'0{draw():016x}'
import notes";

#[test]
#[ignore = "slow; `cargo xtask commands` runs it"]
fn the_processors_instruction_is_named_only_where_it_explains_a_difference() {
    let project = project();
    project.write("project/draw.c", LIBRARY);
    project.write("project/drawing.py", APP);
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-mrdrnd", "-shared", "draw.c", "-o", "libdraw.so"]);
    let status = compiler.current_dir(project.root.join("project")).status();
    assert!(status.unwrap().success());
    let warnings = |request| {
        let (options, app) = ("--output=json --idle=0s", ["python3", "-S", "drawing.py"]);
        let ran = doctor(&project, options, &[request], &app)
            .output()
            .unwrap();
        serde_json::from_slice::<Value>(&ran.stdout).unwrap()["warnings"].take()
    };
    assert_eq!(kinds(&warnings("GET /")), [""; 0]);
    let found = warnings("POST /login");
    assert_eq!(kinds(&found), ["random-source -"], "{found:#}");
    let message = found[0]["message"].as_str().unwrap();
    assert!(
        message.contains("libdraw.so has the processor's"),
        "{message}"
    );
}
