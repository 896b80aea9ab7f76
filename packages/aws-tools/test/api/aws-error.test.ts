import { expect, test } from 'vitest';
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

test('hides the credential_process command line', () => {
  const message = 'Command failed: vault-login --token=hunter2';

  const error = toOperationError(
    Object.assign(new Error(message), { name: 'CredentialsProviderError' }),
  );

  expect(error).toMatchObject({ code: 'UNREACHABLE', serviceCode: undefined });
  expect(error.message).toMatch(/credential_process/);
  expect(error.message).not.toMatch(/hunter2/);
});

test('names the profile that has no credentials', () => {
  const error = Object.assign(new Error('None found.'), { name: 'CredentialsProviderError' });

  expect(toOperationError(error, 'wrok').message).toBe(
    'no AWS credentials in the profile "wrok": None found',
  );
});

const refused = Object.assign(new Error('connect'), { code: 'ECONNREFUSED' });

test.each([
  [refused, 'UNREACHABLE'],
  [new Error('Region is missing'), 'INVALID'],
  [new Error('Region not accepted: region="eu central" is not a valid hostname'), 'INVALID'],
  [new DOMException('x', 'AbortError'), 'ABORTED'],
])('%s becomes %s', (error, code) => {
  expect(toOperationError(error)).toMatchObject({ code, serviceCode: undefined });
});

test.each([
  [refused, true],
  [refusal('RequestLimitExceeded', '', 503), true],
  [refusal('ExpiredToken'), false],
  [refusal('InvalidParameterValue'), false],
  [Object.assign(new Error('x'), { name: 'CredentialsProviderError' }), false],
])('classifies %s as transient: %s', (error, isExpected) => {
  expect(isTransient(toOperationError(error))).toBe(isExpected);
});
