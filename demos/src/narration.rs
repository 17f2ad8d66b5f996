//! How a demo prints its steps.

pub(crate) fn step(text: &str) {
    println!("\n▸ {text}");
}

pub(crate) fn say(text: &str) {
    for line in text.lines() {
        println!("    {line}");
    }
}
