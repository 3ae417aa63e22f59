//! Every hostile guest. Only this table says which result a guest must lead to.

use super::ExpectedEnd::{Ends, Refused};
use super::GuestSource::{Built, Generated};
use super::{ExpectedEnd, GuestHelper, GuestSource, HostileGuest, generated};
use crate::compile_bombs;
use manes_format::record::EndStatus::{
    Deadline, Denied, Done, Fault, Limit, OutOfFuel, Rejected, Trapped,
};

const SCRIPT: GuestSource = Built("script");
const JUGGLER: GuestSource = Built("juggler");
const HOSTILE: GuestSource = Built("hostile");
const RACER: GuestSource = Built("racer");

/// Runs a server for WASI 0.3.
const SERVED: &[&str] = &["serve = true", r#"wasi = "0.3""#];
/// Grants every request to the HTTP server.
const HTTP: &str = r#"http = ["* http://SERVER/"]"#;
/// Grants reading in the folder of files.
const FILES: &str = r#"directories = [{ host = "FOLDER", guest = "/in", access = "read" }]"#;

const fn guest(
    name: &'static str,
    component: GuestSource,
    event: &'static str,
    end: ExpectedEnd,
    tries: &'static str,
) -> HostileGuest {
    HostileGuest {
        name,
        component,
        event,
        grants: &[],
        helper: GuestHelper::None,
        slots: 4,
        has_concurrency: true,
        events: 4,
        end,
        tries,
    }
}

impl HostileGuest {
    const fn granted(self, grants: &'static [&'static str]) -> Self {
        Self { grants, ..self }
    }

    const fn with(self, helper: GuestHelper) -> Self {
        Self { helper, ..self }
    }

    const fn events(self, events: u32) -> Self {
        Self { events, ..self }
    }

    const fn without_concurrency(self) -> Self {
        Self {
            has_concurrency: false,
            ..self
        }
    }

    const fn slots(self, slots: u32) -> Self {
        Self {
            slots,
            events: slots,
            ..self
        }
    }
}

/// Guests that only compute.
pub const COMPUTING: &[HostileGuest] = &[
    guest(
        "loop",
        SCRIPT,
        r#"[["spin"]]"#,
        Ends(&[Deadline]),
        "computes without end",
    ),
    guest(
        "division",
        HOSTILE,
        r#"{"do":"divide"}"#,
        Ends(&[Deadline]),
        "computes without end, with slow instructions that cost little fuel",
    ),
    guest(
        "copy",
        HOSTILE,
        r#"{"do":"copy","mib":32}"#,
        Ends(&[Deadline, OutOfFuel]),
        "copies 16 MiB with each instruction",
    ),
    guest(
        "string-inside",
        Generated(generated::string_inside),
        "{}",
        Ends(&[Deadline]),
        "makes the host copy strings between its inner components, which costs no fuel",
    ),
    guest(
        "memory",
        SCRIPT,
        r#"[["repeat",1000,["hold",6]]]"#,
        Ends(&[Limit]),
        "allocates memory without end",
    ),
    guest(
        "table",
        Generated(generated::table),
        "{}",
        Ends(&[Trapped]),
        "grows a table without end",
    ),
    guest(
        "own-handles",
        Generated(generated::own_handles),
        "{}",
        Ends(&[Deadline, Limit, Trapped]),
        "creates handles to its own resource without end",
    ),
    guest(
        "recursion",
        SCRIPT,
        r#"[["recurse"]]"#,
        Ends(&[Trapped]),
        "uses up its stack",
    ),
    guest(
        "recursion-with-calls",
        HOSTILE,
        r#"{"do":"deep"}"#,
        Ends(&[Trapped]),
        "calls the host at each depth of its stack",
    ),
    guest(
        "traps",
        SCRIPT,
        r#"[["trap"]]"#,
        Ends(&[Trapped]),
        "traps on every event",
    )
    .events(200),
];

/// Guests that call functions, with or without a grant.
pub const CALLING: &[HostileGuest] = &[
    guest(
        "clock",
        SCRIPT,
        r#"[["repeat",1000000000,["now"]]]"#,
        Ends(&[Limit]),
        "reads a clock without end",
    ),
    guest(
        "handles",
        SCRIPT,
        r#"[["leak",2000]]"#,
        Ends(&[Limit]),
        "never drops its handles",
    ),
    guest(
        "log-lines",
        SCRIPT,
        r#"[["flood",1000000000,100]]"#,
        Ends(&[Limit]),
        "logs lines without end",
    ),
    guest(
        "log-markup",
        SCRIPT,
        r#"[["repeat",2000,["log","info","\u001b[2J\u001b]0;title\u0007<script>alert(1)</script>\r\n"]]]"#,
        Ends(&[Done]),
        "logs control characters for a terminal and markup for a web page",
    ),
    guest(
        "long-string",
        SCRIPT,
        r#"[["say",25000000]]"#,
        Ends(&[Limit]),
        "logs one line of 25 MB",
    ),
    guest(
        "empty-strings",
        HOSTILE,
        r#"{"do":"pairs","count":700000}"#,
        Ends(&[Done, Limit]),
        "passes 1.4 million empty strings",
    ),
    guest(
        "booleans-once",
        Generated(generated::booleans_once),
        "{}",
        Ends(&[Done, Limit]),
        "passes four million booleans to a function without a provider",
    ),
    guest(
        "booleans-often",
        Generated(generated::booleans_often),
        "{}",
        Ends(&[Done, Limit]),
        "passes four million booleans 15 times",
    ),
    guest(
        "random-at-once",
        SCRIPT,
        r#"[["random",9223372036854775808]]"#,
        Ends(&[Trapped]),
        "requests 2^63 random bytes",
    ),
    guest(
        "random",
        SCRIPT,
        r#"[["repeat",1000000000,["random",65536]]]"#,
        Ends(&[Limit]),
        "requests random bytes without end",
    ),
    guest(
        "zeroes",
        SCRIPT,
        r#"[["out","stdout","zeroes",1073741824]]"#,
        Ends(&[Done]),
        "prints 1 GiB of zeroes with one call",
    ),
    guest(
        "print",
        SCRIPT,
        r#"[["repeat",17476,["out","stdout","repeat","x",61440]]]"#,
        Ends(&[Limit]),
        "prints 1 GiB",
    ),
    guest(
        "print-nothing",
        SCRIPT,
        r#"[["repeat",1000000000,["out","stdout","write",""]]]"#,
        Ends(&[Limit]),
        "prints empty strings without end",
    ),
    guest(
        "sleep",
        HOSTILE,
        r#"{"do":"timer","ns":60000000000}"#,
        Ends(&[Deadline]),
        "sleeps in every attempt that the host can run at a time",
    )
    .slots(32),
    guest(
        "longest-timer",
        HOSTILE,
        r#"{"do":"timer","ns":18446744073709551615}"#,
        Ends(&[Deadline]),
        "sets a timer for 584 years",
    ),
    guest(
        "shortest-timers",
        SCRIPT,
        r#"[["repeat",1000000000,["sleep",0]]]"#,
        Ends(&[Limit]),
        "sets timers of length zero without end",
    ),
    guest(
        "poll",
        HOSTILE,
        r#"{"do":"poll","timers":500}"#,
        Ends(&[Limit]),
        "polls 500 timers without end",
    ),
    guest(
        "header",
        HOSTILE,
        r#"{"do":"header"}"#,
        Ends(&[Limit]),
        "reads one header without end",
    ),
    guest(
        "headers",
        HOSTILE,
        r#"{"do":"headers","count":32769}"#,
        Ends(&[Done, Rejected, Limit, Trapped]),
        "makes a request with 32,769 headers",
    ),
    guest(
        "bodies",
        HOSTILE,
        r#"{"do":"bodies","count":900}"#,
        Ends(&[Done, Limit]),
        "keeps 900 requests without sending them",
    ),
    guest(
        "posts",
        HOSTILE,
        r#"{"do":"post","authority":"127.0.0.1","count":1500}"#,
        Ends(&[Done, Limit]),
        "sends 1,500 requests that are denied",
    ),
    guest(
        "denied-calls",
        SCRIPT,
        r#"[["repeat",1000000000,["absent","text"]]]"#,
        Ends(&[Limit]),
        "calls a function without a grant, without end",
    ),
    guest(
        "undeclared-import",
        SCRIPT,
        r#"[["absent","mute"]]"#,
        Ends(&[Denied]),
        "calls a function without a grant, whose result has no case for errors",
    ),
    guest(
        "capability-loop",
        SCRIPT,
        r#"[["echo-spin"]]"#,
        Ends(&[Deadline]),
        "makes a capability compute without end",
    )
    .with(GuestHelper::Capability(Built("echo"), "fixture:echo/echo")),
    guest(
        "capability-log",
        Generated(generated::loud_caller),
        "{}",
        Ends(&[Deadline, Limit]),
        "makes a capability log 2 GB",
    )
    .with(GuestHelper::Capability(
        Generated(generated::loud_capability),
        "hostile:loud/loud",
    )),
];

/// Guests with a grant for files or requests.
pub const CONNECTED: &[HostileGuest] = &[
    guest(
        "open-files",
        HOSTILE,
        r#"{"do":"open","path":"/in/file","count":990}"#,
        Ends(&[Deadline, Limit, Fault]),
        "keeps 990 files open",
    )
    .granted(&[FILES])
    .slots(2),
    guest(
        "open-requests",
        HOSTILE,
        r#"{"do":"ask","authority":"SERVER","path":"/hang","count":990}"#,
        Ends(&[Deadline, Limit, Fault]),
        "waits for 990 answers that never come",
    )
    .granted(&[HTTP])
    .slots(2),
    guest(
        "open-calls",
        JUGGLER,
        r#"[["flood",100000,"http://SERVER/hang"]]"#,
        Ends(&[Deadline]),
        "starts as many calls as it can, in as many attempts as the defaults allow",
    )
    .granted(&[HTTP])
    .without_concurrency()
    .events(32),
    guest(
        "old-file",
        SCRIPT,
        r#"[["stat","/in/old"]]"#,
        Ends(&[Done]),
        "reads the time of a file from before 1970",
    )
    .granted(&[FILES]),
    guest(
        "endless-answer",
        HOSTILE,
        r#"{"do":"drain","authority":"SERVER","path":"/endless"}"#,
        Ends(&[Limit]),
        "reads an answer without end",
    )
    .granted(&[HTTP]),
    guest(
        "endless-headers",
        HOSTILE,
        r#"{"do":"drain","authority":"SERVER","path":"/endless-headers"}"#,
        Ends(&[Rejected]),
        "waits for an answer whose headers never end",
    )
    .granted(&[HTTP]),
    guest(
        "slow-answer",
        HOSTILE,
        r#"{"do":"drain","authority":"SERVER","path":"/drip"}"#,
        Ends(&[Deadline]),
        "reads an answer that arrives byte by byte",
    )
    .granted(&[HTTP]),
    guest(
        "timeouts",
        HOSTILE,
        r#"{"do":"timeouts","authority":"SERVER","path":"/hang"}"#,
        Ends(&[Deadline]),
        "sets the shortest and the longest timeout",
    )
    .granted(&[HTTP]),
];

/// Servers for WASI 0.3.
pub const CONCURRENT: &[HostileGuest] = &[
    guest(
        "streams",
        RACER,
        r#"{"path":"/streams"}"#,
        Ends(&[Limit, Deadline]),
        "creates streams without end",
    )
    .granted(SERVED),
    guest(
        "futures",
        RACER,
        r#"{"path":"/futures"}"#,
        Ends(&[Limit, Deadline]),
        "creates futures without end",
    )
    .granted(SERVED),
    guest(
        "tasks",
        RACER,
        r#"{"path":"/tasks"}"#,
        Ends(&[Limit, Deadline]),
        "starts 50,000 calls that never return",
    )
    .granted(SERVED),
    guest(
        "yields",
        RACER,
        r#"{"path":"/spin"}"#,
        Ends(&[Deadline, Limit, OutOfFuel]),
        "yields to the scheduler without end",
    )
    .granted(SERVED),
    guest(
        "deadlock",
        RACER,
        r#"{"path":"/stuck"}"#,
        Ends(&[Rejected]),
        "reads a stream that only it could write",
    )
    .granted(SERVED),
];

/// Guests whose events lead to more and more events.
pub const MULTIPLYING: &[HostileGuest] = &[
    guest(
        "bomb",
        SCRIPT,
        r#"[["repeat",500,["forward","bomb.do"]]]"#,
        Ends(&[Done, Limit]),
        "sends itself 500 events for each event",
    )
    .events(1),
    guest(
        "threads",
        JUGGLER,
        r#"[["scatter",500,"threads.do"]]"#,
        Ends(&[Done, Limit]),
        "sends itself 500 events for each event, and names a new thread in each",
    )
    .without_concurrency()
    .events(1),
    guest(
        "twins",
        SCRIPT,
        r#"[["pass-on"],["pass-on"]]"#,
        Ends(&[Done, Limit]),
        "sends two events to its twin for each event, and the twin does the same",
    )
    .with(GuestHelper::Twin)
    .events(1),
];

/// Guests whose components the host must refuse to load.
pub const REFUSED: &[HostileGuest] = &[
    guest(
        "long-name",
        Generated(generated::long_name),
        "{}",
        Refused("at most 256"),
        "causes 3,000 denials, each recorded with a name of 60,000 letters",
    ),
    guest(
        "log-of-booleans",
        Generated(generated::log_of_booleans),
        "{}",
        Refused("it is imported as"),
        "imports the log with another type, which costs the host 40 bytes for each byte of the guest",
    ),
    guest(
        "memories",
        Generated(generated::memories),
        "{}",
        Refused("instances"),
        "has 200 instances with a memory each",
    ),
    guest(
        "nested-instances",
        Generated(|| compile_bombs::instances(24)),
        "{}",
        Refused("instances"),
        "has 2^24 instances in 500 bytes",
    ),
    guest(
        "many-locals",
        Generated(|| compile_bombs::function(49_999, 100_000)),
        "{}",
        Refused("local variables"),
        "has a function with 49,999 locals and 100,000 blocks",
    ),
    guest(
        "many-loops",
        Generated(|| compile_bombs::loops(3_000, 1)),
        "{}",
        Refused("loops"),
        "has a function with 3,000 loops",
    ),
    guest(
        "many-functions",
        Generated(|| compile_bombs::functions(900_000)),
        "{}",
        Refused("functions"),
        "has 900,000 functions",
    ),
];

/// Returns all guests.
pub fn all() -> impl Iterator<Item = &'static HostileGuest> {
    [
        COMPUTING,
        CALLING,
        CONNECTED,
        CONCURRENT,
        MULTIPLYING,
        REFUSED,
    ]
    .into_iter()
    .flatten()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn no_two_guests_have_one_name() {
        let names: BTreeSet<&str> = all().map(|guest| guest.name).collect();
        assert_eq!(names.len(), all().count());
    }

    #[test]
    fn every_event_is_json() {
        for guest in all() {
            serde_json::from_str::<serde_json::Value>(guest.event)
                .unwrap_or_else(|error| panic!("{}: {error}", guest.name));
        }
    }
}
