//! The narrated payments: one accepted, one rejected and one refused.

use byzantine_harness::banks::order::{Draft, Order, Owner, Request, State};
use byzantine_harness::banks::{A, B, Banks, NAMES, SUPPLY, V};
use byzantine_harness::eventually::eventually;
use byzantine_harness::signing::now;

const ROUTE: [usize; 3] = [A, V, B];
const HOUR_MS: u64 = 3_600_000;

struct Scenario<'a> {
    banks: &'a Banks,
    euro: &'a str,
    payer: Owner,
    receiver: Owner,
}

pub(crate) async fn narrate(banks: &Banks) {
    let [payer, receiver] = ["payer", "receiver"].map(|it| Owner::new(&banks.identity(it).secret));
    let scenario = Scenario {
        banks,
        euro: &banks.currencies[0],
        payer,
        receiver,
    };
    step("A and B do not know each other. Both have a contract with the virtual bank V.");
    say("Banks never call each other: a courier without any key carries their certified receipts.");
    step(&format!(
        "A has issued {SUPPLY} EUR, and gives 100 to the payer."
    ));
    scenario.fund().await;
    scenario.show_wallets([100, 0, 0]).await;

    step("The payer at A orders 25 EUR for the receiver at B, through V.");
    let order = scenario.order(25).await;
    scenario.show_wallets([75, 25, 0]).await;
    step("The receiver accepts.");
    scenario.decide(&order, State::Accepted).await;
    scenario.show_wallets([75, 0, 25]).await;

    step("The payer orders another 40 EUR.");
    let order = scenario.order(40).await;
    scenario.show_wallets([35, 40, 25]).await;
    step("The receiver rejects it, and the payer is refunded.");
    scenario.decide(&order, State::Rejected).await;
    scenario.show_wallets([75, 0, 25]).await;

    step("The payer orders 500 EUR, more than the wallet holds.");
    scenario.overdraw(500).await;
    scenario.show_wallets([75, 0, 25]).await;

    step("At each bank, balances + escrow + net amount sent = amount issued.");
    scenario.show_totals().await;
}

impl Scenario<'_> {
    async fn fund(&self) {
        let (bank, issuer) = (&self.banks.clients[A], &self.banks.administrators[A]);
        let draft = self.draft(&self.payer, 100, &[A]);
        let place = Request::Place(Owner::new(&issuer.secret), draft);
        let order = bank.send(&place).await.order().expect("the issuer can pay");
        let accept = Request::Decide(self.payer.clone(), order.id, State::Accepted);
        bank.send(&accept).await;
    }

    /// Places an order, and follows it to the last bank.
    async fn order(&self, amount: i64) -> Order {
        let place = Request::Place(
            self.payer.clone(),
            self.draft(&self.receiver, amount, &ROUTE),
        );
        let answer = self.banks.clients[A].send(&place).await;
        let order = answer.order();
        let order = order.unwrap_or_else(|_| panic!("A refused the order: {}", answer.json));
        self.follow(&order, ROUTE, State::Pending).await;
        order
    }

    /// Decides an order, and follows the outcome to the first bank.
    async fn decide(&self, order: &Order, outcome: State) {
        let decide = Request::Decide(self.receiver.clone(), order.id.clone(), outcome);
        let answer = self.banks.clients[B].send(&decide).await;
        assert_eq!(answer.status, 200, "B refused: {}", answer.json);
        self.follow(order, [B, V, A], outcome).await;
    }

    async fn follow(&self, order: &Order, banks: [usize; 3], state: State) {
        let read = Request::Order(order.id.clone());
        let (id, word) = (&order.id[..8], format!("{state:?}").to_lowercase());
        for bank in banks {
            let what = format!("order {id} is {word} at {}", name(bank));
            let answer = eventually(&what, async || {
                let answer = self.banks.clients[bank].send(&read).await;
                (answer.order().ok()?.state == state).then_some(answer)
            });
            let (sequence, index) = answer.await.position;
            say(&format!("{what} (certified response {sequence}.{index})"));
        }
    }

    async fn overdraw(&self, amount: i64) {
        let place = Request::Place(
            self.payer.clone(),
            self.draft(&self.receiver, amount, &ROUTE),
        );
        let answer = self.banks.clients[A].send(&place).await;
        assert_eq!(answer.json["code"], "insufficient-funds");
        let detail = answer.json["detail"].as_str().unwrap_or_default();
        say(&format!("A refuses with {}: {detail}", answer.status));
    }

    /// `expected` are the payer's balance and escrow, and the receiver's balance.
    async fn show_wallets(&self, expected: [i64; 3]) {
        let wallet = async |bank: usize, owner: &Owner| {
            let read = Request::Wallet(owner.key());
            self.banks.clients[bank].send(&read).await.json
        };
        let (payer, receiver) = tokio::join!(wallet(A, &self.payer), wallet(B, &self.receiver));
        let amounts = [&payer["balances"], &payer["escrow"], &receiver["balances"]];
        let amounts = amounts.map(|it| it[self.euro].as_i64().unwrap_or(0));
        assert_eq!(
            amounts, expected,
            "balance, escrow and the receiver's balance"
        );
        let [balance, escrow, paid] = amounts;
        say(&format!(
            "payer: {balance} EUR, and {escrow} in escrow; receiver: {paid} EUR"
        ));
    }

    async fn show_totals(&self) {
        let mut overall = 0;
        say("bank  balances  escrow  sent   issued");
        for bank in ROUTE {
            let totals = self.banks.clients[bank].send(&Request::Totals).await.json;
            let [balances, escrow, sent, issued] = ["balances", "escrow", "sent", "issued"]
                .map(|name| totals["currencies"][self.euro][name].as_i64().unwrap_or(0));
            let name = name(bank);
            assert_eq!(balances + escrow + sent, issued, "the totals of {name}");
            say(&format!(
                "{name:<4}{balances:>10}{escrow:>8}{sent:>6}{issued:>9}"
            ));
            overall += balances + escrow;
        }
        assert_eq!(overall, SUPPLY, "the money in all wallets");
        say(&format!(
            "All wallets together hold {overall} EUR, the whole supply."
        ));
    }

    fn draft(&self, receiver: &Owner, amount: i64, route: &[usize]) -> Draft {
        let origin = |bank: &usize| self.banks.clients[*bank].origin();
        Draft {
            receiver: receiver.key(),
            amount,
            currency: self.euro.to_owned(),
            route: route.iter().map(origin).collect(),
            deadline: now().0 + HOUR_MS,
        }
    }
}

fn name(bank: usize) -> String {
    NAMES[bank].to_uppercase()
}

fn step(text: &str) {
    println!("\n▸ {text}");
}

fn say(text: &str) {
    println!("    {text}");
}
