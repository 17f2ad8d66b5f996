//! A user of `byz call`, who keeps a policy, a checkpoint and receipts through a recovery.

use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_e2e::Service;
use byzantine_e2e::cluster::eventually;
use byzantine_e2e::endpoint::Endpoint;
use byzantine_e2e::service::LIMIT;
use byzantine_harness::programs::{Ran, byz};
use serde_json::{Value, json};

const OPENING: usize = 1_000_000;

/// Pays from one account to another, one payment at a time.
pub(crate) struct Holder {
    directory: tempfile::TempDir,
    endpoint: Arc<Endpoint>,
    /// The number of verified payments.
    paid: AtomicUsize,
}

impl Holder {
    pub(crate) fn open_accounts(service: &Service) -> Self {
        let holder = Self {
            directory: tempfile::tempdir().expect("there is a directory"),
            endpoint: service.endpoint(),
            paid: AtomicUsize::new(0),
        };
        fs::write(holder.file("policy"), service.policy().to_string()).expect("it is writable");
        for owner in ["payer", "payee"] {
            holder.open_account(owner);
        }
        holder
    }

    pub(crate) fn file(&self, name: &str) -> String {
        self.directory.path().join(name).display().to_string()
    }

    pub(crate) fn paid(&self) -> usize {
        self.paid.load(Ordering::Relaxed)
    }

    /// Makes so many more payments.
    pub(crate) fn pay(&self, count: usize) {
        for _ in 0..count {
            self.insist(|| self.try_to_pay());
        }
    }

    /// Pays while `destroy` runs, and until a payment gets no response. That one may have run.
    pub(crate) fn pay_through(&self, destroy: impl FnOnce() + Send) {
        self.pay(10);
        std::thread::scope(|scope| {
            let destroying = scope.spawn(destroy);
            while self.try_to_pay().code == Some(0) || !destroying.is_finished() {}
        });
        println!("  {} payments were acknowledged", self.paid());
    }

    /// Checks that it does not follow the recovered service on its own.
    pub(crate) fn refuses(&mut self, service: &Service) {
        self.endpoint = service.endpoint();
        eventually("the client reports E_RECOVERED", LIMIT, || {
            let ran = self.call("/total", &[]);
            assert_ne!(ran.code, Some(0), "{ran:#?}");
            self.endpoint.fail_over();
            let has_refused = ran.errors.contains("E_RECOVERED");
            has_refused.then_some(()).ok_or(ran.errors)
        });
    }

    /// Accepts a recovery, and checks what it learns of the receipts of these payments.
    pub(crate) fn accept(&self, digest: &str, fates: &[(usize, &str)]) {
        let receipts: Vec<_> = fates.iter().map(|(it, _)| self.receipt(*it)).collect();
        let (url, policy) = (self.endpoint.url(), self.file("policy"));
        let mut words = vec!["policy", &url, "--policy", &policy];
        words.extend(["--accept-recovery", digest]);
        words.extend(receipts.iter().flat_map(|it| ["--receipt", it]));
        let ran = byz(words);
        print!("{}", ran.output);
        assert_eq!(ran.code, Some(0), "{ran:#?}");
        for (number, fate) in fates {
            let line = format!("payment-{number}: {fate}");
            assert!(ran.output.contains(&line), "not {line}: {ran:#?}");
        }
    }

    /// Goes back to a payment, so that the later ones are sent again with their keys.
    pub(crate) fn resume_after(&self, number: usize) {
        self.paid.store(number, Ordering::Relaxed);
    }

    /// Repeats the payment in doubt, and checks that the balances show each one exactly once.
    pub(crate) fn settle(&self) {
        self.pay(3);
        let paid = self.paid();
        for (owner, balance) in [("payer", OPENING - paid), ("payee", OPENING + paid)] {
            assert_eq!(self.balance(owner), balance, "{owner}");
        }
        println!("  {paid} verified payments, none lost or repeated");
    }

    /// The number of payments that the service has, without a retry of any.
    pub(crate) fn credited(&self) -> usize {
        self.balance("payee") - OPENING
    }

    pub(crate) fn call_at(&self, gateway: &str, path: &str, options: &[&str]) -> Ran {
        let (url, policy) = (format!("{gateway}{path}"), self.file("policy"));
        let words = ["call", &url, "--policy", &policy, "--fail-with-body"];
        byz([&words[..], &["--max-time", "10"], options].concat())
    }

    pub(crate) fn read(&self, path: &str) -> Ran {
        self.insist(|| self.call(path, &[]))
    }

    pub(crate) fn open_account(&self, owner: &str) {
        let account = json!({"owner": owner, "opening": OPENING}).to_string();
        self.insist(|| self.call("/accounts", &["--json", &account, "--key", owner]));
    }

    fn balance(&self, owner: &str) -> usize {
        let account = self.read(&format!("/accounts/{owner}"));
        let account: Value = serde_json::from_str(&account.output).expect("it is JSON");
        serde_json::from_value(account["balance"].clone()).expect("it is a number")
    }

    fn receipt(&self, number: usize) -> String {
        self.file(&format!("payment-{number}"))
    }

    fn try_to_pay(&self) -> Ran {
        let number = self.paid() + 1;
        let payment = json!({"from": "payer", "to": "payee", "amount": 1}).to_string();
        let (key, receipt) = (format!("payment-{number}"), self.receipt(number));
        let options = ["--json", &payment, "--key", &key, "-i", "-o", &receipt];
        let ran = self.call("/payments", &options);
        if ran.code == Some(0) {
            self.paid.store(number, Ordering::Relaxed);
        }
        ran
    }

    fn call(&self, path: &str, options: &[&str]) -> Ran {
        self.call_at(&self.endpoint.url(), path, options)
    }

    /// A port forward ends with its pod, so an attempt without a response is repeated.
    fn insist(&self, attempt: impl Fn() -> Ran) -> Ran {
        eventually("a verified response", LIMIT, || {
            let ran = attempt();
            if ran.code == Some(0) {
                return Ok(ran);
            }
            self.endpoint.fail_over();
            Err(ran.errors)
        })
    }
}
