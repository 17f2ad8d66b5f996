//! The table of features. The library's `behavior.h` and the manual's table are generated from it.

/// Which services have a feature.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Those whose current version has it, so a reconfiguration can adopt it.
    Adoptable,
    /// Those that were created with it.
    Created,
    /// Those whose app version has it. A switch by snapshot brings it to an earlier service.
    Library,
}

macro_rules! features {
    ($(#[doc = $text:literal] $name:ident: $since:literal, $scope:ident;)*) => {
        /// Something that a service does from one behavior version on.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Feature {
            $(#[doc = $text] $name,)*
        }

        impl Feature {
            /// Each feature with its first version, its scope and its description.
            pub const TABLE: &[(Self, u32, Scope, &str)] =
                &[$((Self::$name, $since, Scope::$scope, $text),)*];
        }
    };
}

features! {
    /// The app sees its client's host, scheme, `Origin` and `Referer`.
    ClientHost: 2, Adoptable;
    /// Request heads, response fields, keys and the default body limit are larger.
    WideLimits: 2, Adoptable;
    /// Retry counters and the fields of ingresses and tracers are kept from the app.
    HiddenRetryCounters: 2, Adoptable;
    /// An empty POST and a response to HEAD keep their `Content-Length`.
    LengthWithoutBody: 2, Adoptable;
    /// A dropped connection gets a certified 502, and the app is not restarted.
    CertifiedDrops: 2, Adoptable;
    /// An endless event stream is refused, and does not hold up other requests.
    RefusedStreams: 2, Adoptable;
    /// The 502 for responses that differ names the cause.
    VerdictByCause: 2, Adoptable;
    /// An app with provided determinism and no health path must only listen.
    ListeningProbe: 2, Created;
    /// The state type can be `Directory`.
    DirectoryState: 2, Created;
    /// `byz run` gives each replica a copy of the project.
    ProjectCopy: 2, Created;
    /// `byz run` raises the body limit without a confirmation.
    RaisableBodyLimit: 2, Created;
    /// Idempotency keys are indexed in groups, in `byzantine-ledger/8`.
    GroupedIndex: 2, Created;
    /// A loop or a sleep that waits for the wall clock ends.
    ClockWaits: 2, Library;
    /// File times, inode numbers and free space are the same on every replica.
    AgreedFiles: 2, Library;
    /// Secondary threads have their own stream of random bytes.
    SecondaryThreads: 2, Library;
    /// The library notices requests and random devices in every kind of read.
    AllReads: 2, Library;
    /// Python's objects have the same addresses on every replica.
    PythonAddresses: 2, Library;
    /// `spec.app.agreedTiming` is available.
    AgreedTiming: 2, Library;
    /// The launcher serves Go and static programs on x86-64.
    Launcher: 2, Library;

    /// Deadlines and more attempt counters are kept from the app.
    HiddenDeadlines: 3, Adoptable;
    /// A body above 4 KiB keeps its connection if the server discards that much.
    LongUnreadBodies: 3, Adoptable;
    /// The files of a failed stop are not used.
    CleanStops: 3, Created;
    /// Restart points wait for an idle moment by default.
    IdlePoints: 3, Created;
    /// Bodies of up to 128 KiB share files.
    PackedBodies: 3, Created;
    /// Every app sees the same host name and port, and under `byz run` the same process ID.
    AgreedMachine: 3, Library;
    /// The random numbers of the JVM, .NET and C++, and Rust's hash seeds, follow the request.
    RuntimeGenerators: 3, Library;
    /// Draws of different lengths have separate streams of random bytes.
    RandomPerLength: 3, Library;
    /// A thread that runs on a timer does not shift a request's random numbers.
    TimerThreads: 3, Library;
    /// The launcher serves Go 1.19 to 1.21.
    EarlyGo: 3, Library;

    /// Each call has its own connection to the app.
    ConnectionPerCall: 4, Adoptable;
    /// No 408 or 422 verifies for a request that ran.
    TrueRefusals: 4, Adoptable;
    /// Requests with equal digests are the same request, so the app sees no `?` without a query.
    DigestIdentity: 4, Adoptable;
    /// Replicas refuse a field whose name looks like that of a removed one.
    RefusedLookalikes: 4, Adoptable;
    /// Folded fields and transfer codings are undone, and a 407 is not certified.
    RepairedResponses: 4, Adoptable;

    /// Members can request a restart point, and agree to skip one.
    RequestedPoints: 5, Adoptable;
    /// A `Memory` app with provided randomness is rebuilt from its first state.
    RebuildFromOrigin: 5, Adoptable;

    /// The response to a git fetch has one framing, without progress messages.
    GitFetchFraming: 6, Adoptable;
    /// Go compares agreed times.
    GoTimes: 6, Library;
    /// The processor's speed does not move the wall clock.
    SteadyClock: 6, Library;
    /// With agreed timing, the monotonic clock has the same value on every replica.
    AgreedMonotonic: 6, Library;
    /// Temporary files have the same names on every replica.
    TemporaryNames: 6, Library;
    /// A random device gives agreed bytes however it is opened, also in a chroot.
    AllDevices: 6, Library;
    /// The library reports why a response may depend on the machine.
    DriftCauses: 6, Library;

    /// The operator keeps the replicas on one architecture by default.
    OneArchitecture: 7, Created;
    /// The launcher serves Go and static programs on arm64.
    Arm64Launcher: 7, Library;
    /// Go 1.26 can use `crypto/rand` in FIPS 140-3 mode.
    GoFips: 7, Library;

    /// Only a response that a quorum gave is certified, and an outvoted app votes until its repair.
    QuorumResponses: 8, Adoptable;
    /// A reader reaches no socket of the main process, and a write that leaves a hot journal and no response counts as a crash.
    SeparateReaders: 8, Adoptable;
    /// A response that its connection cuts off is a lost answer.
    CutResponses: 8, Adoptable;
    /// The response to a git push has one framing.
    GitPushFraming: 8, Adoptable;
    /// Only the response to git's own POST is cut anew, and no rewritten content keeps a digest.
    TrueDigests: 8, Adoptable;
    /// `byz run` sets `PYTHONUNBUFFERED`, so what a Python app prints appears at once.
    UnbufferedPython: 8, Library;
    /// The order of a new Rust `HashMap` does not depend on which thread of a pool reads the request.
    HashSeeds: 8, Library;
    /// A copy of OpenSSL that the app loads while it runs, as from a Python wheel, draws agreed bytes.
    AllOpenssl: 8, Library;
    /// The app can call other services through a relay.
    Outcalls: 8, Adoptable;

    /// Each call of a batch has its own time.
    CallTimes: 9, Adoptable;
    /// The app gets its client's address in `X-Forwarded-For`.
    ClientAddress: 9, Adoptable;
    /// With provided determinism, the health path is requested only until the app has started.
    StartupHealth: 9, Adoptable;
    /// The pause of a switch is a restart point, so a `Directory` app resumes from an aborted one without a replay.
    PausePoints: 9, Adoptable;
    /// After a recovery, a `Directory` app restarts with new random numbers.
    FreshRandomness: 9, Adoptable;
    /// The kept SQLite databases of a `Directory` app judge its replay even if other files differ between the replicas.
    DatabaseReports: 9, Adoptable;
    /// A replay never carries out a write on which the app had failed, unless its kept files have that write.
    OmittedFailures: 9, Adoptable;
    /// An outcall follows redirects through the relay, keeps its cookies and its exact URL, and waits for no long `Retry-After`.
    FaithfulOutcalls: 9, Adoptable;
    /// On a reused connection, a request that a known server refuses or drops affects no other.
    KnownServers: 9, Adoptable;
    /// A purge moves the journals of SQLite into their databases.
    PurgedJournals: 9, Adoptable;
    /// The wall clock has microseconds.
    MicrosecondClock: 9, Library;
    /// Connections to other services fail, unless `spec.outbound.direct` is `Allow`.
    RefusedDirectCalls: 9, Library;
    /// The app's port is bound to the loopback address.
    LoopbackPort: 9, Library;
    /// In a pod, `/tmp` is empty at each start of the app's container.
    FreshTmp: 9, Library;
    /// Under `byz run`, repositories and files outside the project are read-only.
    ReadOnlyOutside: 9, Library;
    /// Each upstream has a loopback address of its own, which `no_proxy` lists.
    UpstreamHosts: 9, Library;
    /// The timers of Node.js, CPython and the JVM follow the agreed time.
    AgreedTimers: 9, Library;
}

impl Feature {
    /// The first behavior version that has it.
    pub const fn since(self) -> u32 {
        Self::TABLE[self as usize].1
    }

    /// Whether a behavior version has it. Its [`Scope`] says which version of a service to ask about.
    pub const fn is_in(self, version: u32) -> bool {
        version >= self.since()
    }
}
