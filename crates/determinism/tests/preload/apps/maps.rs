//! Lists a new `HashMap` for each line of its input. The line `N` also makes thread N of a pool read
//! the next one. The line `job` makes a worker list the map, which reads nothing.

use std::collections::HashMap;
use std::sync::mpsc::channel;
use std::thread::spawn;

fn new_map() -> HashMap<char, ()> {
    ('a'..='z').map(|key| (key, ())).collect()
}

fn list() {
    println!("{}", new_map().keys().collect::<String>());
}

fn main() {
    let (worker, jobs) = channel();
    spawn(move || jobs.iter().for_each(|()| list()));
    let (turns, waits): (Vec<_>, Vec<_>) = (0..3).map(|_| channel()).unzip();
    let (started, starts) = channel();
    for (number, wait) in waits.into_iter().enumerate() {
        let (turns, worker) = (turns.clone(), worker.clone());
        let started = started.clone();
        spawn(move || {
            // The last thread creates its first map during a request.
            let kept = (number < 2).then(new_map);
            started.send(()).unwrap();
            for () in wait {
                let line = std::io::stdin().lines().nth(2).unwrap().unwrap();
                assert!(kept.iter().all(|map| map.contains_key(&'q')));
                if line == "job" {
                    worker.send(()).unwrap();
                } else {
                    list();
                }
                turns[line.parse().unwrap_or(number)].send(()).unwrap();
            }
        });
    }
    assert_eq!(starts.iter().take(3).count(), 3);
    println!("started");
    turns[0].send(()).unwrap();
    loop {
        std::thread::park();
    }
}
