import type { Socket } from 'node:net';
import { hostname } from 'node:os';
import { domainToASCII } from 'node:url';
import { connectTcp, joinHostPort, reasonOf, tlsOptions } from '@tserf/agent/experimental';
import { localPath, TserfError, z } from '@tserf/agent/plugin';
import { type Channel, shortBytes } from './channel.js';
import { messageOf } from './message.js';
import { render, template } from './template.js';

export const mailOptions = z
  .strictObject({
    server: z
      .string()
      .transform((text, context) => {
        const server = parseServer(text);
        if (server === undefined)
          context.addIssue({
            code: 'custom',
            message:
              "expected smtp://HOST or smtps://HOST, with an optional port; credentials belong in 'user' and 'password'",
          });
        return server ?? z.NEVER;
      })
      .describe(
        'The SMTP server, as `smtp://HOST:PORT`. Use `smtps://` or port 465 for implicit TLS. The port defaults to 465 for `smtps://`, 587 with a `user`, and 25 otherwise.',
      ),
    user: z.string().min(1).optional().describe('The user name, if the server requires a login.'),
    password: z.string().min(1).optional().describe('The password of that user.'),
    ca: localPath()
      .min(1)
      .optional()
      .describe("A PEM file with the certificates to trust instead of the system's."),
    insecure: z
      .boolean()
      .default(false)
      .describe(
        'Accepts any certificate, and sends the credentials even if the server does not offer TLS.',
      ),
    from: z.string().min(1).describe('The sender address.'),
    to: z
      .union([z.string().min(1), z.array(z.string().min(1)).min(1)])
      .describe('The recipient address, or a list of them.'),
    subject: template
      .pipe(z.string())
      .default('{{ title }}')
      .describe(
        'The subject line, as a Liquid template with the variables `title`, `text` and `node`.',
      ),
  })
  .transform(({ server, ...rest }) => {
    const submissionPort = rest.user === undefined ? 25 : 587;
    const port = server.port ?? (server.isSmtps ? 465 : submissionPort);
    // Port 465 always starts with TLS (RFC 8314 §3.3).
    const startsWithTls = server.isSmtps || port === 465;
    return { ...rest, host: server.host, port, startsWithTls };
  })
  .refine(({ user, password }) => (user === undefined) === (password === undefined), {
    error: 'authentication needs both a user and a password',
  })
  .refine(({ ca, insecure }) => ca === undefined || !insecure, {
    error: "'ca' has no effect with 'insecure'; remove one of them",
  });

type MailOptions = z.output<typeof mailOptions>;

/** Sends each message as an email. */
export function mail(options: MailOptions, node: string): Channel {
  const { host, port, from, to, subject, password } = options;
  return {
    type: 'mail',
    name: `mail (${joinHostPort(host, port)})`,
    isIncident: false,
    publicId: JSON.stringify([to].flat().sort()),
    async send({ lines, cluster }, { isShort = false, signal }) {
      const message = messageOf(lines, { limit: isShort ? shortBytes : undefined, cluster });
      const { createTransport } = await import('nodemailer');
      const socket = await connectTcp({ host, port }, { signal });
      try {
        const transport = createTransport(await transportOptions(socket, options));
        const { rejected } = await transport.sendMail({
          from,
          to,
          subject: String(render(subject, { ...message, node })),
          text: `${message.text}\n\nSent by tserf on ${node}.\n`,
          signal,
        });
        return rejected.length > 0 ? `the server rejected ${rejected.join(', ')}` : undefined;
      } catch (error) {
        const { responseCode = 0 } = error as { responseCode?: number };
        // Strip the hint that newer versions of Node.js append, because the flag it suggests has no
        // effect here.
        const text = reasonOf(error).replace(/; if the root CA .*/, '');
        const reason = password ? text.replaceAll(password, '…') : text;
        throw new TserfError(responseCode >= 500 ? 'DENIED' : 'FAILED', reason);
      } finally {
        socket.destroy();
      }
    },
  };
}

async function transportOptions(socket: Socket, options: MailOptions) {
  const { host, port, startsWithTls, user, password, ca, insecure } = options;
  const isLocal = isToThisMachine(socket);
  // Don't verify a local relay's certificate. A stock Postfix or Exim offers STARTTLS with a
  // self-signed certificate, and would accept this mail in plain text anyway.
  const isLocalRelay = isLocal && !startsWithTls && user === undefined && ca === undefined;
  return {
    connection: socket,
    name: greetingName(options.from),
    host,
    port,
    secure: startsWithTls,
    // Require TLS when sending credentials. Otherwise an attacker could strip STARTTLS and read the
    // password.
    requireTLS: ca !== undefined || (user !== undefined && !isLocal && !insecure),
    tls: await tlsOptions(host, { caFile: ca, insecure: insecure || isLocalRelay }),
    ...(user !== undefined && { auth: { user, pass: password ?? '' } }),
  };
}

/** The library would greet as `[127.0.0.1]` if the host's name has no domain, which relays refuse. */
function greetingName(from: string): string {
  const domain = /@([^\s@>]+\.[^\s@>]+)>?\s*$/.exec(from)?.[1];
  return hostname().includes('.') || domain === undefined ? hostname() : domainToASCII(domain);
}

function isToThisMachine({ localAddress, remoteAddress }: Socket): boolean {
  return (
    remoteAddress !== undefined &&
    (remoteAddress === localAddress || remoteAddress.startsWith('127.'))
  );
}

function parseServer(text: string) {
  const [, scheme, authority] = /^(smtps?):\/\/([^/?#@]+)\/?$/i.exec(text) ?? [];
  // Parse as `http`, because `URL` doesn't convert internationalized names for unknown schemes.
  if (scheme === undefined || !URL.canParse(`http://${authority}`)) return undefined;
  const { hostname } = new URL(`http://${authority}`);
  const port = /:(\d+)$/.exec(authority ?? '')?.[1];
  return {
    isSmtps: scheme.toLowerCase() === 'smtps',
    host: hostname.replace(/^\[|\]$/g, ''),
    port: port === undefined ? undefined : Number(port),
  };
}
