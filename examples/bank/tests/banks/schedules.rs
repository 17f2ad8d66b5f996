//! Random schedules, with the totals checked after every step.

use std::collections::BTreeSet;

use fastrand::Rng;
use serde_json::{Value, json};

use crate::node::{Outcome, key};
use crate::world::{A, B, LIMIT, V, World};

/// `BYZANTINE_SCHEDULES` asks for more.
const SEEDS: u64 = 4;
const STEPS: usize = 200;
const ROLES: [&str; 2] = ["payer", "receiver"];
const ROUTES: [&[usize]; 6] = [&[A, V, B], &[A, V, B], &[B, V, A], &[A, V], &[V, B], &[A]];

struct Schedule {
    random: Rng,
    world: World,
    orders: Vec<Value>,
    /// Every receipt so far, with the bank that it was meant for.
    receipts: Vec<(usize, Vec<u8>)>,
}

#[test]
fn money_is_conserved_after_every_step_and_all_banks_agree_in_the_end() {
    let mut outcomes = BTreeSet::new();
    let seeds = std::env::var("BYZANTINE_SCHEDULES").map_or(SEEDS, |it| it.parse().unwrap());
    for seed in 0..seeds {
        println!("seed {seed}");
        outcomes.extend(Schedule::run(seed).finish());
    }
    let expected = [
        "accepted",
        "rejected: expired",
        "rejected: limit",
        "rejected: receiver",
    ];
    assert_eq!(Vec::from_iter(outcomes), expected);
}

#[test]
fn replicas_reach_the_same_bytes() {
    let [mut first, mut second] = [SEEDS; 2].map(Schedule::run);
    for bank in [A, V, B] {
        assert_eq!(first.world[bank].snapshot(), second.world[bank].snapshot());
    }
}

impl Schedule {
    fn run(seed: u64) -> Self {
        let mut schedule = Self {
            random: Rng::with_seed(seed),
            world: World::new(),
            orders: Vec::new(),
            receipts: Vec::new(),
        };
        schedule
            .world
            .connect(B, V, LIMIT / 4, &json!("contract"))
            .ok();
        for _ in 0..STEPS {
            schedule.step();
            schedule.world.check_totals();
            let (sent, reserved) = schedule.world.position(B, V);
            assert!(reserved - sent <= LIMIT / 4);
        }
        schedule
    }

    fn step(&mut self) {
        let bank = self.random.usize(..3);
        // Each bank has its own clock.
        self.world[bank].time += self.random.i64(0..1000);
        let recent = &self.orders[self.orders.len().saturating_sub(4)..];
        let Some(order) = self.random.choice(recent).cloned() else {
            return self.place();
        };
        let (route, id) = (self.world.route(&order), order["id"].as_str().unwrap());
        match self.random.u8(..100) {
            0..15 => self.place(),
            15..65 => self.carry(&order),
            65..85 => {
                let decision = ["accept", "accept", "reject"][self.random.usize(..3)];
                let role = ROLES
                    .iter()
                    .find(|it| order["terms"]["receiver"] == key(it));
                self.world[route[route.len() - 1]].decide(role.unwrap(), id, decision);
            }
            85..98 => {
                if let Some((meant, receipt)) = self.random.choice(&self.receipts) {
                    let to = if self.random.bool() { *meant } else { bank };
                    self.world[to].redeem(receipt);
                }
            }
            98 => self.world[bank].restart(),
            _ => self.world[bank].rebuild(),
        }
    }

    fn place(&mut self) {
        let route = self.random.choice(ROUTES).unwrap();
        let [payer, receiver] = [(); 2].map(|()| self.random.choice(ROLES).unwrap());
        let mut draft = self.world.draft(route, self.random.i64(1..100));
        draft["receiver"] = key(receiver).into();
        draft["deadline"] = (self.world[route[0]].time + self.random.i64(1..30_000)).into();
        let answer = self.world[route[0]].signed(payer, "POST /orders", &draft);
        if answer.status == 201 {
            self.orders.push(answer.json());
        } else {
            assert_eq!(answer.refusal(), "409 insufficient-funds");
        }
    }

    /// Fetches a receipt from some bank on the route, and delivers it now or leaves it for later.
    fn carry(&mut self, order: &Value) {
        let route = self.world.route(order);
        let place = self.random.usize(..route.len());
        let bank = &mut self.world[route[place]];
        let mut answer = bank.expire(&order["terms"]);
        if answer.status != 200 {
            answer = bank.get(&format!("/orders/{}", order["id"].as_str().unwrap()));
        }
        let to = match answer.json()["state"].as_str() {
            None => None,
            Some("pending") => route.get(place + 1),
            Some(_) => route[..place].last(),
        };
        let Some(to) = to else { return };
        let receipt = bank.save(&answer);
        if self.random.u8(..4) > 0 {
            self.world[*to].redeem(&receipt);
        }
        self.receipts.push((*to, receipt));
    }

    /// Lets all deadlines pass, carries the outcomes back, and returns them.
    fn finish(mut self) -> Vec<String> {
        let (world, mut outcomes) = (&mut self.world, Vec::new());
        world.set_time(world[A].time + 86_400_000);
        for order in &self.orders {
            let (route, id) = (world.route(order), order["id"].as_str().unwrap());
            for (place, bank) in route.iter().enumerate().rev() {
                let answer = world[*bank].expire(&order["terms"]);
                if let Some(previous) = route[..place].last() {
                    let receipt = world[*bank].save(&answer);
                    world[*previous].redeem(&receipt);
                }
            }
            let states: Vec<_> = route.iter().map(|bank| world[*bank].state(id)).collect();
            let paid = states[0] == "accepted";
            let agree = |state: &String| state != "pending" && (state == "accepted") == paid;
            assert!(states.iter().all(agree), "{states:?}");
            outcomes.push(states[0].clone());
        }
        world.check_totals();
        for (bank, peer) in [(A, V), (V, B)] {
            let (sent, reserved) = world.position(bank, peer);
            assert_eq!((reserved, world.position(peer, bank)), (0, (-sent, 0)));
        }
        outcomes
    }
}
