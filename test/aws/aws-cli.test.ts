// @module-tag nightly
// @module-tag needs/aws-cli
// @module-tag needs/script
import { shellWord } from '@tserf/core/internal';
import { afterEach, expect, test } from 'vitest';
import {
  mfaCode,
  type RecordingAws,
  startRecordingAws,
} from '../../packages/aws-tools/test/config/recording-aws.ts';
import { botoSetup, mfaSetup, setups } from '../../packages/aws-tools/test/config/setups.ts';
import { awsCliPath } from '../../tools/test/components.mjs';
import { tserf } from '../harness/agents.ts';
import { killAll, Running, run } from '../harness/processes.ts';

/** The same request, from both programs. */
const programs = {
  aws: [awsCliPath, 'ec2', 'describe-instances', '--no-cli-pager'],
  tserf: [tserf.command, ...tserf.before, 'aws', 'ls'],
};
const names = ['aws', 'tserf'] as const;

afterEach(killAll);

test.for(setups)('%s has the same effect on both programs', async ([, setup, outcome]) => {
  const results = names.map(async (name) => {
    const aws = await startRecordingAws(setup);
    const { code, stderr } = await shell(aws, commandOf(name, aws.flags));
    return { name, stderr, calls: aws.calls, isRefused: code !== 0 };
  });

  const isRefused = typeof outcome !== 'string';
  for (const { name, stderr, ...result } of await Promise.all(results))
    expect(result, `${name}: ${stderr}`).toEqual({ isRefused, calls: isRefused ? [] : [outcome] });
});

test("tserf refuses boto's keys, which the AWS CLI prefers to the instance's role", async () => {
  const aws = await startRecordingAws(botoSetup);

  for (const name of names) await shell(aws, commandOf(name));

  expect(aws.calls).toEqual(['boto sa-east-1']);
});

test.each(names)('%s lets a credential_process read standard input', async (name) => {
  const aws = await startRecordingAws({
    config: '[default]\ncredential_process = head -n 1',
  });
  const keys = JSON.stringify({ Version: 1, AccessKeyId: 'typed', SecretAccessKey: 'secret' });

  await shell(aws, `echo '${keys}' | ${commandOf(name)}`);

  expect(aws.calls).toEqual(['typed sa-east-1']);
});

test.each(names)('%s asks for an MFA code in a terminal', async (name) => {
  const aws = await startRecordingAws(mfaSetup);

  const output = await inTerminal(aws, commandOf(name, aws.flags));

  expect(aws.calls).toEqual(['admin.base eu-west-1']);
  expect(output).not.toContain(`: ${mfaCode}`);
});

test('the advice for MFA without a terminal works', async () => {
  const aws = await startRecordingAws(mfaSetup);
  const { stderr } = await shell(aws, commandOf('tserf', aws.flags));
  const [, exporting, selecting] = /run (eval .*"), and then set (\S+)/.exec(stderr) ?? [];

  const script = `${selecting} ${commandOf('tserf')} < /dev/null`;
  await inTerminal(aws, `aws() { ${shellWord(awsCliPath)} "$@"; }; ${exporting}; ${script}`);

  expect(aws.calls).toEqual(['admin.base eu-west-1']);
});

const commandOf = (name: keyof typeof programs, flags: readonly string[] = []) =>
  [...programs[name], ...flags].map(shellWord).join(' ');

const shell = ({ env }: RecordingAws, command: string) => run('sh', ['-c', command], env);

/** Types the MFA code when the command asks for it, and returns the output. */
async function inTerminal({ env }: RecordingAws, command: string): Promise<string> {
  const args = ['-qec', command, '/dev/null'];
  const terminal = new Running('script', args, { ...env, SHELL: '/bin/sh' }, 'pipe');
  await terminal.printed(/MFA code for arn:\S+: /);
  terminal.child.stdin?.write(`${mfaCode}\r`);
  expect(await terminal.exited, terminal.stdout).toBe(0);
  return terminal.stdout;
}
