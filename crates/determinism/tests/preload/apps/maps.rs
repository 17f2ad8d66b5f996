//! For each command `list N`, thread N of a pool lists a new `HashMap`. `end N` replaces that thread.

use std::collections::HashMap;
use std::sync::mpsc::{Sender, channel};
use std::thread::{JoinHandle, spawn};

fn worker() -> (Sender<()>, JoinHandle<()>) {
    let (sender, jobs) = channel();
    let thread = spawn(move || {
        let kept: HashMap<char, ()> = ('a'..='z').map(|key| (key, ())).collect();
        for () in jobs {
            assert!(('a'..='z').all(|key| kept.contains_key(&key)));
            let map: HashMap<char, ()> = ('a'..='z').map(|key| (key, ())).collect();
            println!("{}", map.keys().collect::<String>());
        }
    });
    (sender, thread)
}

fn main() {
    let mut pool = [worker(), worker(), worker()];
    println!("started");
    for line in std::io::stdin().lines().map_while(Result::ok) {
        let Some((command @ ("list" | "end"), number)) = line.split_once(' ') else {
            continue;
        };
        let number: usize = number.parse().expect("the number of a thread");
        if command == "end" {
            let (sender, thread) = std::mem::replace(&mut pool[number], worker());
            drop(sender);
            thread.join().expect("it has not panicked");
        }
        pool[number].0.send(()).expect("it runs");
    }
}
