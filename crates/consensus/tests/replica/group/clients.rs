//! Clients that each wait for their answer, and then ask again.

use byzantine_consensus::{Event, Request, RequestId};

use super::Group;

pub struct Clients(Vec<Client>);

struct Client {
    gateway: usize,
    awaited: Option<RequestId>,
    /// How many sequences of its gateway's ledger it has seen.
    seen: usize,
}

impl Clients {
    /// So many clients, spread over these gateways.
    pub fn new(gateways: &[usize], count: usize) -> Self {
        let client = |&gateway| Client {
            gateway,
            awaited: None,
            seen: 0,
        };
        Self(gateways.iter().cycle().take(count).map(client).collect())
    }

    /// Lets time pass, and returns how many requests were answered in it.
    pub fn run(&mut self, group: &mut Group, milliseconds: u64) -> usize {
        let mut answered = 0;
        group.advance_until(milliseconds, |group| {
            for client in &mut self.0 {
                answered += usize::from(client.takes_answer(group));
            }
            (0..group.nodes.len()).for_each(|gateway| self.ask(group, gateway));
            false
        });
        answered
    }

    /// Requests that come at the same moment come in one turn.
    fn ask(&mut self, group: &mut Group, gateway: usize) {
        let clients = self.0.iter_mut().filter(|it| it.gateway == gateway);
        let requests: Vec<_> = clients.filter_map(|it| it.next_request(group)).collect();
        if !requests.is_empty() {
            group.handle(gateway, Event::Submitted(requests));
        }
    }
}

impl Client {
    fn takes_answer(&mut self, group: &Group) -> bool {
        let ledger = &group.nodes[self.gateway].host.ledger.sequences;
        let new = &ledger[std::mem::replace(&mut self.seen, ledger.len())..];
        let mut answers = new.iter().flat_map(|it| &it.answers);
        self.awaited
            .take_if(|id| answers.any(|it| it.request_id == *id))
            .is_some()
    }

    fn next_request(&mut self, group: &mut Group) -> Option<Request> {
        let request = self.awaited.is_none().then(|| group.new_request())?;
        self.awaited = Some(request.id());
        Some(request)
    }
}
