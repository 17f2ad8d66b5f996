//! Before adoption: every service of these tests keeps the version with which it was created.

fn main() {
    // Cargo also sets it when it runs the tests, which cannot do so themselves without unsafe code.
    println!("cargo::rustc-env=BYZANTINE_TEST_BEHAVIOR=1");
}
