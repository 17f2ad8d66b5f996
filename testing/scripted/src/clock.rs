//! Gives each sidecar a paused runtime of its own, and steps them in turn with that of the test.
//!
//! Dropping a runtime ends its tasks as a kill does, and leaving it out stops it as SIGSTOP does.

use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::sync::Once;
use std::time::Duration;

use byzantine_base::runtime::worker::IS_STEPPED;
use tokio::runtime::{Builder, Runtime};
use tokio::task::{LocalSet, yield_now};
use tokio::time::{Instant, advance, sleep, sleep_until};
use tracing::Dispatch;

/// One step, and so the longest that bytes take from one runtime to another.
const TICK: Duration = Duration::from_millis(10);

/// How far the test's clock starts ahead of the real one. A new runtime starts at the real time,
/// and its clock cannot be set back.
const LEAD: Duration = Duration::from_hours(1);

type Program = Pin<Box<dyn Future<Output = ()> + Send>>;

thread_local! {
    static STARTING: RefCell<Vec<(Weak<Machine>, Dispatch, Program)>> = const { RefCell::new(Vec::new()) };
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// A program with a runtime of its own, which runs until this is dropped.
#[derive(Default)]
pub(crate) struct Machine {
    pub(crate) is_paused: Cell<bool>,
}

impl Machine {
    pub(crate) fn start(
        log: Dispatch,
        program: impl Future<Output = ()> + Send + 'static,
    ) -> Rc<Self> {
        let machine = Rc::default();
        STARTING.with_borrow_mut(|all| all.push((Rc::downgrade(&machine), log, Box::pin(program))));
        machine
    }
}

/// Waits until the machines that were dropped have released their files and sockets.
pub(crate) async fn settle() {
    sleep(TICK * 2).await;
}

/// Runs a test. A panic in any task of a sidecar fails it.
pub fn run(test: impl Future<Output = ()> + 'static) {
    note_panics();
    IS_STEPPED.set(true);
    let (own, tasks) = (runtime(Dispatch::none()), LocalSet::new());
    own.block_on(async { advance(LEAD).await });
    let (mut test, mut machines) = (tasks.spawn_local(test), Vec::new());
    while !test.is_finished() {
        let now = tasks.block_on(&own, async { step_to(Instant::now() + TICK).await });
        machines.retain(|(machine, ..): &(Weak<Machine>, _, _)| machine.strong_count() > 0);
        for (machine, log, program) in STARTING.take() {
            let runtime = runtime(log.clone());
            runtime.block_on(catch_up(now));
            runtime.spawn(program);
            machines.push((machine, log, runtime));
        }
        for (machine, log, runtime) in &machines {
            if machine
                .upgrade()
                .is_some_and(|machine| !machine.is_paused.get())
            {
                tracing::dispatcher::with_default(log, || runtime.block_on(step_to(now)));
            }
        }
        assert!(
            test.is_finished() || !HAS_PANICKED.get(),
            "a task has panicked"
        );
    }
    if let Err(error) = own.block_on(&mut test) {
        std::panic::resume_unwind(error.into_panic());
    }
}

fn runtime(log: Dispatch) -> Runtime {
    let log_in_thread = move || std::mem::forget(tracing::dispatcher::set_default(&log));
    let mut builder = Builder::new_current_thread();
    builder
        .enable_all()
        .start_paused(true)
        .on_thread_start(log_in_thread);
    builder.build().unwrap()
}

async fn step_to(end: Instant) -> Instant {
    catch_up(end).await;
    // Lets the tasks see what has arrived before the clock moves.
    yield_now().await;
    sleep_until(end).await;
    end
}

/// Sets the clock of a new or paused runtime to the start of the step that ends at `end`.
async fn catch_up(end: Instant) {
    let lag = (end - TICK).duration_since(Instant::now());
    if lag >= TICK {
        advance(lag).await;
    }
}

/// Tokio catches the panic of a task, and nothing awaits most of a sidecar's tasks.
fn note_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            HAS_PANICKED.set(true);
            print(panic);
        }));
    });
}
