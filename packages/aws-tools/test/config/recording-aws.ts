import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { UserSetup } from './setups.js';

export interface RecordingAws {
  /** The variables of a process with this setup. The machine's own AWS variables are `undefined`. */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The setup's flags, in a form that both programs accept. */
  readonly flags: readonly string[];
  /** For each request to EC2: `KEY REGION`, then any session token that isn't temporary, and path. */
  readonly calls: string[];
  /** The actions of all requests, in order. */
  readonly actions: string[];
}

export const mfaCode = '123456';

/**
 * Creates a home directory with the setup, and a server that plays EC2, STS, SSO and the metadata
 * services of an instance and a container. The keys that it issues say how they were obtained.
 */
export async function startRecordingAws(setup: UserSetup): Promise<RecordingAws> {
  const calls: string[] = [];
  const actions: string[] = [];
  const server = createServer(async (request, response) => {
    const parameters = new URLSearchParams(await text(request));
    const action = parameters.get('Action');
    if (action !== null) actions.push(action);
    if (action?.startsWith('Describe')) calls.push(describeCall(request));
    const body = action === null ? plainResponse(request) : xmlResponse(request, parameters);
    const status = body === undefined ? 404 : body.startsWith('<Error') ? 403 : 200;
    response.writeHead(status, { 'content-type': action ? 'text/xml' : 'application/json' });
    response.end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const home = mkdtempSync(join(tmpdir(), 'tserf-aws-home-'));
  onTestFinished(() => {
    server.close().closeAllConnections();
    rmSync(home, { recursive: true, force: true });
  });

  const fill = (value: string) => value.replaceAll('{url}', url).replaceAll('{home}', home);
  const { config, credentials } = setup;
  const files = { '.aws/config': config, '.aws/credentials': credentials, ...setup.files };
  for (const [name, content] of Object.entries(files)) {
    if (content === undefined) continue;
    mkdirSync(dirname(join(home, name)), { recursive: true });
    writeFileSync(join(home, name), fill(content));
  }
  const own = Object.keys(process.env).filter((name) => /^(AWS|BOTO)_|_proxy$/i.test(name));
  const given = Object.entries(setup.env ?? {}).map(([name, value]) => [
    name,
    value && fill(value),
  ]);
  const env = {
    ...Object.fromEntries(own.map((name) => [name, undefined])),
    HOME: home,
    AWS_ENDPOINT_URL: url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    ...Object.fromEntries(given),
  };
  const flags = Object.entries(setup.flags ?? {}).map(
    ([name, value]) => `--${name}=${fill(value)}`,
  );
  return { env, flags, calls, actions };
}

function signerOf({ headers }: IncomingMessage) {
  const [, key, region] =
    /Credential=([^/]*)\/\d+\/([^/]*)\//.exec(`${headers.authorization}`) ?? [];
  return { key, region };
}

function describeCall(request: IncomingMessage): string {
  const { key, region } = signerOf(request);
  const token = `${request.headers['x-amz-security-token'] ?? ''}`.replace('temporary', '');
  return [key, region, token, request.url?.replace(/\/$/, '')].filter(Boolean).join(' ');
}

const expiration = () => new Date(Date.now() + 3_600_000);

function xmlResponse(request: IncomingMessage, parameters: URLSearchParams): string {
  const action = parameters.get('Action');
  const wrap = (body: string) => `<${action}Response>${body}</${action}Response>`;
  const result = (body: string) => wrap(`<${action}Result>${body}</${action}Result>`);
  const denied = (message: string) =>
    `<ErrorResponse><Error><Code>AccessDenied</Code><Message>${message}</Message></Error></ErrorResponse>`;
  if (action === 'DescribeRegions') {
    const items = ['eu-west-1', 'us-west-1'].map(
      (n) => `<item><regionName>${n}</regionName></item>`,
    );
    return wrap(`<regionInfo>${items.join('')}</regionInfo>`);
  }
  if (!action?.startsWith('AssumeRole')) return wrap('');

  const role = parameters.get('RoleArn')?.split('/')[1];
  if (role === 'forbidden') return denied('You may not assume this role.');
  if (parameters.has('SerialNumber') && parameters.get('TokenCode') !== mfaCode)
    return denied('MultiFactorAuthentication failed with invalid MFA one time pass code.');
  const key = [
    role,
    parameters.get('WebIdentityToken') ?? signerOf(request).key,
    parameters.get('ExternalId'),
    parameters.get('DurationSeconds'),
    // The default names contain the time.
    parameters.get('RoleSessionName')?.replace(/.*\d$/, ''),
    request.url?.replaceAll('/', ''),
  ];
  return result(`<Credentials><AccessKeyId>${key.filter(Boolean).join('.')}</AccessKeyId>
    <SecretAccessKey>secret</SecretAccessKey><SessionToken>temporary</SessionToken>
    <Expiration>${expiration().toISOString()}</Expiration></Credentials>`);
}

function plainResponse({ url = '' }: IncomingMessage): string | undefined {
  const { pathname, searchParams } = new URL(url, 'http://localhost');
  const machineKeys = (AccessKeyId: string) =>
    JSON.stringify({
      Code: 'Success',
      AccessKeyId,
      SecretAccessKey: 'secret',
      Token: 'temporary',
      Expiration: expiration(),
    });
  const roleCredentials = {
    accessKeyId: `sso.${searchParams.get('role_name')}`,
    secretAccessKey: 'secret',
    sessionToken: 'temporary',
    expiration: expiration().getTime(),
  };
  return {
    '/latest/api/token': 'token',
    '/latest/meta-data/placement/region': 'sa-east-1',
    '/latest/meta-data/placement/availability-zone': 'sa-east-1a',
    '/latest/meta-data/iam/security-credentials': 'role',
    '/latest/meta-data/iam/security-credentials/role': machineKeys('instance'),
    '/container': machineKeys('container'),
    '/federation/credentials': JSON.stringify({ roleCredentials }),
  }[pathname.replace(/\/$/, '')];
}
