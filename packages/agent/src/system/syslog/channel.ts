import { execFile } from 'node:child_process';
import { createConnection } from 'node:net';
import { promisify } from 'node:util';
import { errorCode } from '@tserf/core/internal';
import { facilities } from './check-settings.js';
import { LoggerProcess } from './logger-process.js';

/** Use Serf's tag so that existing log server rules still apply. */
const tag = 'serf';

/** Indexed by severity number (RFC 3164 §4.1.1). */
const severityNames = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug'];

/** Daemons truncate or drop longer records. */
const maxTextBytes = 8_000;

/** A connection to the syslog daemon. */
export interface Channel {
  /** Resolves to the reason when the connection closes. */
  readonly closed: Promise<string>;
  /** Bytes buffered in this process. */
  readonly waitingBytes: number;
  write(priority: number, text: string): void;
  /** Flushes for up to a second, then closes. */
  close(): Promise<void>;
}

/**
 * Connects to the syslog daemon at `path`. Rejects if no daemon is listening or `logger` is not
 * installed.
 */
export async function openChannel(path: string): Promise<Channel> {
  // Since macOS 12, records reach the system log only through the C library, which `logger` calls.
  if (process.platform !== 'darwin') await checkDaemon(path);
  return (await isLoggerOfUtilLinux()) ? utilLinuxChannel(path) : posixChannel();
}

/**
 * The `logger` of util-linux reads a priority from each line, so one process keeps all records in
 * order.
 */
function utilLinuxChannel(path: string): Channel {
  const options = ['--prio-prefix', '--socket-errors=on', '--size=16384', `--socket=${path}`];
  const logger = new LoggerProcess([...options, `--tag=${tag}`, `--id=${process.pid}`]);
  return {
    closed: logger.closed,
    get waitingBytes() {
      return logger.waitingBytes;
    },
    write: (priority, text) => logger.writeLine(`<${priority}>${oneLine(text)}`),
    close: () => logger.close(),
  };
}

/**
 * The macOS and BusyBox `logger` takes a single priority as an argument, so each priority needs its
 * own process.
 */
function posixChannel(): Channel {
  const loggers = new Map<number, LoggerProcess>();
  const close = async () => {
    await Promise.all([...loggers.values()].map((logger) => logger.close()));
  };
  let onClosed: (reason: string) => void;
  const closed = new Promise<string>((resolve) => {
    onClosed = resolve;
  });
  // When one process exits, the whole channel is replaced.
  void closed.then(close);
  return {
    closed,
    get waitingBytes() {
      return [...loggers.values()].reduce((sum, logger) => sum + logger.waitingBytes, 0);
    },
    write(priority, text) {
      let logger = loggers.get(priority);
      if (logger === undefined) {
        logger = new LoggerProcess(['-t', tag, '-p', priorityName(priority)]);
        loggers.set(priority, logger);
        void logger.closed.then(onClosed);
      }
      logger.writeLine(oneLine(text));
    },
    close,
  };
}

/** Formats a priority, such as `local0.notice`. */
function priorityName(priority: number): string {
  const facility = Object.keys(facilities).find((name) => facilities[name] === priority >> 3);
  return `${facility?.toLowerCase()}.${severityNames[priority % 8]}`;
}

/**
 * Escapes a record to fit on one line, because a line break terminates a syslog record. Control
 * characters are escaped as in rsyslog, such as `#012` for a newline. Overlong text is truncated.
 */
export function oneLine(text: string): string {
  const escaped = text.replace(
    // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are replaced here
    /[\u0000-\u001f\u007f]/g,
    (character) => `#${character.charCodeAt(0).toString(8).padStart(3, '0')}`,
  );
  const bytes = Buffer.from(escaped);
  if (bytes.length <= maxTextBytes) return escaped;
  // Drop the replacement character that results from splitting a multi-byte character.
  const start = bytes.subarray(0, maxTextBytes).toString();
  return `${start.replace(/\ufffd+$/, '')}…`;
}

function checkDaemon(path: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path, () => {
      socket.destroy();
      resolve();
    });
    // This error means that the daemon expects datagrams.
    socket.once('error', (error) =>
      errorCode(error) === 'EPROTOTYPE' ? resolve() : reject(error),
    );
  });
}

async function isLoggerOfUtilLinux(): Promise<boolean> {
  try {
    const version = promisify(execFile)('logger', ['--version']);
    // A `logger` that ignores the option would wait for input.
    version.child.stdin?.end();
    return (await version).stdout.includes('util-linux');
  } catch (cause) {
    // Other implementations reject the option.
    if (errorCode(cause) !== 'ENOENT') return false;
    throw new Error('the logger command is required to reach the syslog daemon', { cause });
  }
}
