"""Uses a shell from "tserf run APP" in a real terminal, and fails if it doesn't behave like a local one."""

import fcntl, os, pty, re, select, struct, subprocess, sys, termios, time

keyboard, terminal = pty.openpty()
screen = b""


def resize(rows, columns):
    fcntl.ioctl(keyboard, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))


def enter(keys, expected):
    global screen
    os.write(keyboard, keys)
    deadline = time.monotonic() + 60
    while not (found := re.search(expected, screen)):
        assert time.monotonic() < deadline, f"expected {expected}, but got {screen}"
        if select.select([keyboard], [], [], 1)[0]:
            screen += os.read(keyboard, 65536)
    screen = screen[found.end():]


resize(31, 101)
modes = termios.tcgetattr(terminal)
cli = subprocess.Popen(
    ["setsid", "--ctty", "tserf", "run", sys.argv[1], "--", "sh"],
    stdin=terminal, stdout=terminal, stderr=terminal, env={**os.environ, "TERM": "vt220"},
)
enter(b"", rb"[$#] ")
enter(b"echo $TERM $(stty size)\r", rb"vt220 31 101\r\n")
resize(40, 120)
enter(b"until stty size | grep 120; do sleep 0.1; done\r", rb"40 120\r\n")
enter(b"sh -c 'echo $((6 * 7)); exec sleep 1000'\r", rb"42\r\n")
enter(b"\x03", rb"[$#] ")
enter(b"echo status $?\r", rb"status 130")
# Docker would normally detach on Ctrl-P Ctrl-Q.
enter(b"stty raw; echo $((7 * 7)); head -c 3 | od -An -tx1; stty sane\r", rb"49\n")
enter(b"\x10\x11\xff", rb"(?s)10 11 ff.*[$#] ")
enter(b"exit 7\r", rb"exit 7")
assert cli.wait(60) == 7
assert termios.tcgetattr(terminal) == modes, "the terminal was not restored"
