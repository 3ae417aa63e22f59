//! Runs Python under a broker, against listeners on loopback.

#![cfg(test)]
#![cfg(target_os = "linux")]

use manes_connect::{Address, Broker, Resolver};
use std::io::{self, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, thread};

struct World {
    broker: Broker,
    ports: [u16; 6],
    lookups: Arc<Mutex<Vec<String>>>,
    forbidden: [TcpListener; 2],
    _slow: (TcpListener, TcpStream),
}

fn listen() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").unwrap()
}

fn port(listener: &TcpListener) -> u16 {
    listener.local_addr().unwrap().port()
}

/// Greets each client, and takes the next one only after it has closed its connection.
fn greeter(listener: TcpListener) -> u16 {
    let port = port(&listener);
    rustix::net::listen(&listener, 512).unwrap();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let _ = client.write_all(b"hi");
            let _ = client.read(&mut [0]);
        }
    });
    port
}

impl World {
    fn new(name: &str) -> Self {
        let (open, named, full) = (greeter(listen()), greeter(listen()), listen());
        let open6 = TcpListener::bind("[::1]:0").map_or(0, greeter);
        rustix::net::listen(&full, 0).unwrap();
        let filler = TcpStream::connect(full.local_addr().unwrap()).unwrap();
        let forbidden = [listen(), listen()];
        let (slow, [other, dns]) = (port(&full), forbidden.each_ref().map(port));
        let allowed = format!(
            "127.0.0.1:{open} [::1]:{open6} 127.0.0.1:{slow} db.test:{named} down.test:{other}"
        );
        let allowed = allowed.split(' ').flat_map(str::parse).collect();
        let lookups = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&lookups);
        let lookup = Box::new(move |name: &str| {
            seen.lock().unwrap().push(name.to_owned());
            match name {
                "db.test" => Ok(vec![[127, 0, 0, 1].into(), [0; 4].into()]),
                _ => Err(io::ErrorKind::TimedOut.into()),
            }
        });
        Self {
            broker: Broker::with_resolver(name, allowed, Resolver { lookup, port: dns }).unwrap(),
            ports: [open, open6, named, slow, other, dns],
            lookups,
            forbidden,
            _slow: (full, filler),
        }
    }

    fn start(&self, script: &str) -> Child {
        let mut command = Command::new("python3");
        command
            .args([
                "-Sc",
                &[
                    include_str!("prelude.py"),
                    "import errno, os, time\nfrom socket import *\n",
                    script,
                ]
                .concat(),
            ])
            .args(self.ports.map(|port| port.to_string()))
            .args([libc::SYS_socket, libc::SYS_seccomp].map(|number| number.to_string()))
            .envs(self.broker.variables())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let start = || self.broker.restrict_self().and_then(|()| command.spawn());
        thread::scope(|scope| scope.spawn(start).join().unwrap().unwrap())
    }

    fn run(&self, script: &str) {
        assert!(self.start(script).wait().unwrap().success());
        for listener in &self.forbidden {
            listener.set_nonblocking(true).unwrap();
            assert!(listener.accept().is_err());
        }
    }
}

#[test]
fn allowed_connections_behave_as_usual() {
    let world = World::new("usual");
    world.run(
        "
import asyncio
if OPEN6:
    greet('::1', OPEN6)
    greet('::ffff:127.0.0.1', OPEN)
with socket() as s, s.dup() as copy:
    s.setsockopt(IPPROTO_TCP, TCP_NODELAY, 1)
    copy.connect((HERE, OPEN))
    assert s.recv(2) == b'hi' and s.getpeername() == (HERE, OPEN)
    assert s.getsockopt(IPPROTO_TCP, TCP_NODELAY) and not s.get_inheritable()
    fails(errno.EISCONN, s.connect, (HERE, OTHER))
async def one():
    reader, writer = await asyncio.open_connection(HERE, OPEN)
    assert await reader.read(2) == b'hi'
    writer.close()
async def many():
    await asyncio.gather(*(one() for _ in range(300)))
asyncio.run(many())
",
    );
    assert_eq!(world.broker.last_refused(), None);
}

#[test]
fn other_addresses_are_refused_for_children_too() {
    let world = World::new("other");
    let _same_port = TcpListener::bind(("127.0.0.2", world.ports[0])).unwrap();
    world.run(
        "
if os.fork():
    sys.exit(os.wait()[1] != 0)
greet(HERE, OPEN)
fails(errno.EPERM, create_connection, ('127.0.0.2', OPEN))
if OPEN6:
    fails(errno.EPERM, create_connection, ('::ffff:127.0.0.1', OTHER))
fails(errno.EPERM, create_connection, (HERE, OTHER))
",
    );
    let other = format!("127.0.0.1:{}", world.ports[4]);
    assert_eq!(world.broker.last_refused(), Some(other));
}

#[test]
fn only_allowed_names_are_looked_up() {
    let world = World::new("names");
    // As with an address from `/etc/hosts`.
    world.run("greet(HERE, NAMED)");
    world.run(
        "
greet('DB.test', NAMED)
assert gethostbyname_ex('db.test')[2] == [HERE]
fails(errno.EPERM, create_connection, ('db.test', OTHER))
fails(EAI_AGAIN, getaddrinfo, 'down.test', 0)
fails(EAI_NONAME, getaddrinfo, 'secret.db.test', 0)
",
    );
    assert_eq!(world.broker.last_refused().unwrap(), "secret.db.test");
    let mut lookups = world.lookups.lock().unwrap();
    lookups.dedup();
    assert_eq!(*lookups, ["db.test", "down.test"]);
}

#[test]
fn other_ways_to_the_network_are_closed() {
    World::new("ways").run("
for kind in (SOCK_DGRAM, 0), (SOCK_RAW, 6), (SOCK_SEQPACKET, 0), (SOCK_STREAM, 132), (SOCK_STREAM, 262):
    for family in AF_INET, AF_INET6:
        fails(errno.EPERM, socket, family, *kind)
fails(errno.EPERM, socket, AF_UNIX)
s = socket()
fails(errno.EPERM, s.bind, (HERE, 0))
fails(errno.EPERM, s.listen)
fails(errno.EPERM, s.sendto, b'x', MSG_FASTOPEN, (HERE, OTHER))
fails(errno.EPERM, s.sendmsg, [b'x'], [], MSG_FASTOPEN, (HERE, OTHER))
fails(errno.EPERM, c, 'sendmmsg', s.fileno(), None, 0, MSG_FASTOPEN)
for option in (0, IP_OPTIONS), (41, IPV6_RTHDR), (41, 5), (41, 6), (6, 30), (6, 31):
    fails(errno.EPERM, s.setsockopt, *option, 0)
X32, IO_URING_SETUP, NEW_LISTENER = 0x40000000, 425, 8
fails(errno.EPERM, c, 'syscall', SYS_SOCKET | X32, AF_INET, SOCK_STREAM, 0)
fails(errno.EPERM, c, 'syscall', IO_URING_SETUP, 1, None)
fails(errno.EPERM, c, 'syscall', SYS_SECCOMP, 1, NEW_LISTENER, None)
assert not any('seccomp' in os.readlink(file) for file in os.scandir('/proc/self/fd'))
");
}

#[test]
fn bad_input_harms_only_its_own_call() {
    World::new("bad").run(
        r"
s = socket()
fails(errno.EFAULT, c, 'connect', s.fileno(), None, 16)
fails(errno.EINVAL, c, 'connect', s.fileno(), sockaddr(OPEN), 3)
fails(errno.EBADF, c, 'connect', -1, sockaddr(OPEN), 16)
fails(errno.ENOTSOCK, c, 'connect', 0, sockaddr(OPEN), 16)
for question in b'', b'\xc0\x0c', b'\x09a', b'\x01a' * 200 + bytes(5):
    with create_connection((HERE, DNS)) as server:
        server.sendall(struct.pack('!H12x', 12 + len(question)) + question)
        assert server.recv(1) == b''
for _ in range(256):
    socket().close()
fails(errno.ECONNABORTED, s.connect, (HERE, OPEN))
greet(HERE, OPEN)
",
    );
}

#[test]
fn slow_connections_use_bounded_threads_that_end_with_the_broker() {
    let world = World::new("slow");
    let mut child = world.start(
        "
stall(8)
s, late = socket(), socket()
s.setblocking(False)
fails(errno.EINPROGRESS, s.connect, (HERE, SLOW))
fails(errno.EALREADY, s.connect, (HERE, SLOW))
established = create_connection(('db.test', NAMED))
stall(80)
pause()
fails(errno.ENOSYS, late.connect, (HERE, OPEN))
fails(errno.ENOSYS, socket)
established.sendall(b'x')
",
    );
    child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    let has_threads = |count| {
        (0..1000).any(|_| {
            thread::sleep(Duration::from_millis(20));
            let tasks = fs::read_dir("/proc/self/task").unwrap().flatten();
            let names = tasks.flat_map(|task| fs::read(task.path().join("comm")));
            names.filter(|name| name == b"connect-slow\n").count() == count
        })
    };
    assert!(has_threads(65));
    drop(world.broker);
    assert!(has_threads(0));
    assert!(child.wait().unwrap().success());
}

#[test]
fn addresses_are_normalised_or_explained() {
    for (text, normal) in [
        ("DB.internal.:5432", "db.internal:5432"),
        ("[::1]:80", "[::1]:80"),
        ("[::ffff:127.0.0.1]:80", "127.0.0.1:80"),
    ] {
        assert_eq!(text.parse::<Address>().unwrap().to_string(), normal);
    }
    for (text, reason) in [
        ("db", "needs a port"),
        ("[::1]", "needs a port"),
        ("db:0", "1 to 65535"),
        ("db:65536", "1 to 65535"),
        ("::1:80", "IPv6"),
        ("[fe80::1%2]:80", "zones"),
        ("0.0.0.0:80", "one host"),
        ("*.db:80", "wildcards"),
        ("127.1:80", "IP address"),
        (":80", "IP address"),
        ("postgres://me:secret@db:5432", "only a host"),
    ] {
        let error = text.parse::<Address>().unwrap_err();
        assert!(
            error.contains(reason) && !error.contains("secret"),
            "{error}"
        );
    }
}
