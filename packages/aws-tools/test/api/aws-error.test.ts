import { expect, onTestFinished, test, vi } from 'vitest';
import { isTransient, toOperationError } from '../../src/api/aws-error.js';
import { refusal } from '../fake-aws.js';

test.each([
  ['InvalidInstanceID.NotFound', 'NOT_FOUND'],
  ['InvalidAMIID.NotFound', 'NOT_FOUND'],
  ['InvalidSubnetID.NotFound', 'NOT_FOUND'],
  ['InvalidGroup.Duplicate', 'CONFLICT'],
  ['DependencyViolation', 'CONFLICT'],
  ['IncorrectInstanceState', 'CONFLICT'],
  ['ResourceInUseFault', 'CONFLICT'],
  ['InvalidParameterValue', 'INVALID'],
  ['AuthFailure', 'UNREACHABLE'],
  ['ExpiredToken', 'UNREACHABLE'],
  ['UnauthorizedOperation', 'FAILED'],
  ['InternalError', 'FAILED'],
])('%s becomes %s', (name, code) => {
  const error = toOperationError(refusal(name));

  expect(error).toMatchObject({ code, serviceCode: name, message: `The reason (${name})` });
});

test('strips the encoded part of an authorization failure', () => {
  const message = 'You are not authorized. Encoded authorization failure message: c2VjcmV0';

  const error = toOperationError(refusal('UnauthorizedOperation', message, 403));

  expect(error.message).toBe('You are not authorized (UnauthorizedOperation)');
});

test('reports the status of a response that is not from AWS', () => {
  const error = toOperationError(refusal('SyntaxError', 'char "<" is not expected.:1:1', 500));

  expect(error.message).toMatch(/HTTP status 500/);
});

test('says where rejected credentials came from', () => {
  const error = toOperationError(refusal('ExpiredToken'), 'the profile "work"');

  expect(error.message).toMatch(/\(ExpiredToken\), with the credentials of the profile "work"$/);
});

test("says that the AWS CLI's proxy and CA settings don't apply, if they may be the cause", () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const untrusted = Object.assign(new Error('x'), { code: 'SELF_SIGNED_CERT_IN_CHAIN' });
  vi.stubEnv('https_proxy', undefined).stubEnv('HTTPS_PROXY', undefined);
  expect(toOperationError(refused).remedy).not.toMatch(/proxy/i);

  vi.stubEnv('HTTPS_PROXY', 'http://proxy:3128');

  expect(toOperationError(refused).remedy).toMatch(/do not use HTTPS_PROXY$/);
  expect(toOperationError(untrusted).remedy).toMatch(/NODE_EXTRA_CA_CERTS.*AWS_CA_BUNDLE/);
});

const refused = Object.assign(new Error('connect'), { code: 'ECONNREFUSED' });

test.each([
  [refused, 'UNREACHABLE'],
  [new DOMException('x', 'AbortError'), 'ABORTED'],
])('%s becomes %s', (error, code) => {
  expect(toOperationError(error)).toMatchObject({ code, serviceCode: undefined });
});

test.each([
  [refused, true],
  [refusal('RequestLimitExceeded', '', 503), true],
  [refusal('ExpiredToken'), false],
  [refusal('InvalidParameterValue'), false],
])('classifies %s as transient: %s', (error, isExpected) => {
  expect(isTransient(toOperationError(error))).toBe(isExpected);
});
