import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { motoPath } from '../../tools/test/components.mjs';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';

/** The only images that exist in the emulator. As in AWS, other IDs are rejected. */
const images = [
  image('ami-0a000000000000001', 'x86_64', 'ubuntu-noble-24.04-amd64-server-20260101'),
  image('ami-0a000000000000002', 'x86_64', 'ubuntu-noble-24.04-amd64-server-20260601'),
  image('ami-0a000000000000003', 'arm64', 'ubuntu-noble-24.04-arm64-server-20260601'),
];

/** A local AWS emulator. */
export interface Moto {
  /** For `-endpoint-url` and the SDK clients' `endpoint` option. */
  readonly url: string;
  /**
   * Environment variables that point a process at the emulator and hide this machine's AWS
   * configuration.
   */
  readonly environment: Readonly<Record<string, string>>;
  /**
   * Sends an AWS API request, such as `call('ec2', { Action: 'AllocateAddress' })`, and returns the
   * XML response.
   */
  call(service: string, parameters: Readonly<Record<string, string>>): Promise<string>;
  /** Deletes all resources. */
  reset(): Promise<void>;
  stop(): Promise<void>;
}

/** Starts the emulator. Its instances get real-looking IP addresses, so never connect to them. */
export async function startMoto(): Promise<Moto> {
  if (motoPath === undefined) throw new Error('moto_server is missing');
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const dir = mkdtempSync(join(tmpdir(), 'tserf-moto-'));
  const child = spawn(motoPath, ['-H', '127.0.0.1', '-p', `${port}`], {
    stdio: 'ignore',
    env: { ...process.env, ...motoSettings(dir) },
  });
  await eventually(async () => expectOk(await fetch(`${url}/moto-api/`)), { withinMs: 60_000 });
  return {
    url,
    environment: awsEnvironment(url, dir),
    call: (service, parameters) => call(url, service, parameters),
    reset: async () => expectOk(await fetch(`${url}/moto-api/reset`, { method: 'POST' })),
    async stop() {
      await kill(child);
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

/**
 * Writes the emulator's settings to `dir`, and returns the environment variables that make it load
 * our images and reject unknown names.
 */
export function motoSettings(dir: string): Readonly<Record<string, string>> {
  const file = join(dir, 'images.json');
  writeFileSync(file, JSON.stringify(images));
  return {
    MOTO_AMIS_PATH: file,
    MOTO_ENABLE_AMI_VALIDATION: 'true',
    MOTO_EC2_ENABLE_INSTANCE_TYPE_VALIDATION: 'true',
    MOTO_ENABLE_KEYPAIR_VALIDATION: 'true',
  };
}

async function call(
  url: string,
  service: string,
  parameters: Readonly<Record<string, string>>,
): Promise<string> {
  // The emulator doesn't verify signatures, but reads the service and region from the credential
  // scope.
  const credential = `Credential=test/20260101/us-east-1/${service}/aws4_request`;
  const response = await fetch(url, {
    method: 'POST',
    headers: { authorization: `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=host, Signature=0` },
    body: new URLSearchParams(parameters),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${parameters['Action']} failed: ${text}`);
  return text;
}

/**
 * Returns the environment variables that point a process at the emulator. `home` must be a
 * directory without any AWS configuration.
 */
export function awsEnvironment(url: string, home: string): Readonly<Record<string, string>> {
  return {
    HOME: home,
    AWS_ENDPOINT_URL: url,
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'AKIATESTTESTTESTTEST',
    AWS_SECRET_ACCESS_KEY: 'secret-of-the-tests',
    // Otherwise, the SDK would contact the instance metadata service when it finds no credentials.
    AWS_EC2_METADATA_DISABLED: 'true',
  };
}

function image(ami_id: string, architecture: string, name: string) {
  return {
    ami_id,
    architecture,
    name: `ubuntu/images/hvm-ssd-gp3/${name}`,
    // Canonical's account.
    owner_id: '099720109477',
    description: name,
    public: true,
    state: 'available',
    image_type: 'machine',
    hypervisor: 'xen',
    virtualization_type: 'hvm',
    root_device_type: 'ebs',
    root_device_name: '/dev/sda1',
    sriov: 'simple',
  };
}

function expectOk({ ok, status, url }: Response): void {
  if (!ok) throw new Error(`${url} returned ${status}`);
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await exited;
}
