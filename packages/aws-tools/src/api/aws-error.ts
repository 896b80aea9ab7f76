import { OperationError, type OperationErrorCode } from '@tserf/core/internal';

/** What to do, by the code of AWS. */
const remedies: ReadonlyMap<string, string> = new Map(
  Object.entries({
    UnauthorizedOperation: '"tserf aws policy" prints the permissions that the commands need',
    AccessDenied: '"tserf aws policy" prints the permissions that the commands need',
    AccessDeniedException: '"tserf aws policy" prints the permissions that the commands need',
    AuthFailure: 'check the access key, and the clock of this machine',
    SignatureDoesNotMatch: 'check the secret access key',
    InvalidClientTokenId: 'check the access key',
    ExpiredToken: 'get new credentials, for example with "aws sso login"',
    ExpiredTokenException: 'get new credentials, for example with "aws sso login"',
    RequestExpired: 'get new credentials, or correct the clock of this machine',
    RequestLimitExceeded: 'try again later, or with a larger -max-attempts',
    Throttling: 'try again later, or with a larger -max-attempts',
    DependencyViolation: 'something still uses it: try again later',
    IdempotentParameterMismatch: 'choose another client token',
    'InvalidAMIID.NotFound': 'each region has its own images; "tserf aws ami ls" lists them',
    'InvalidKeyPair.Duplicate': 'choose another name, or remove the key with "tserf aws key rm"',
    'InvalidKeyPair.NotFound': '"tserf aws key import" gives your public key to AWS',
    'InvalidSubnetID.NotFound': '"tserf aws subnet ls" lists those of the region',
    InsufficientInstanceCapacity: 'choose another availability zone or instance type, or try later',
    InstanceLimitExceeded: '"tserf aws limits" shows your quotas',
    VcpuLimitExceeded: '"tserf aws limits" shows your quotas',
  }),
);

/** Codes of AWS that mean that it has not accepted the credentials. */
const refusals =
  /^(AuthFailure|SignatureDoesNotMatch|InvalidClientTokenId|UnrecognizedClientException|ExpiredToken(Exception)?|RequestExpired|OptInRequired)$/;

const conflicts =
  /(\.Duplicate|\.Conflict|AlreadyExists(Fault)?|DependencyViolation|InUse(Fault)?|IncorrectInstanceState|IdempotentParameterMismatch)$/;

/** Codes of Node.js for connections that fail. */
const networkErrors = /^(ECONN\w+|E(HOST|NET)\w+|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EPIPE|EPROTO)$/;

/** Codes of AWS for errors that pass by themselves. */
const passing =
  /^(RequestLimitExceeded|Throttling(Exception)?|TooManyRequestsException|InternalError|InternalFailure|ServiceUnavailable|Unavailable)$/;

/** Whether the same request may succeed a little later, because the network or AWS had a problem. */
export function isPassing({ serviceCode, cause }: OperationError): boolean {
  return serviceCode === undefined ? isNetworkError(cause) : passing.test(serviceCode);
}

function isNetworkError(error: unknown): boolean {
  const { name, code = '' } = (error ?? {}) as NodeJS.ErrnoException;
  return name === 'TimeoutError' || networkErrors.test(code);
}

/** Translates any error of the AWS SDK. Never shows whole objects of the SDK: they may hold user data or credentials. */
export function toOperationError(error: unknown, profile?: string): OperationError {
  if (error instanceof OperationError) return error;
  const { name, message, code: systemCode } = error as NodeJS.ErrnoException;
  const status = (error as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode;
  const fail = (code: OperationErrorCode, text: string, remedy?: string, serviceCode?: string) =>
    new OperationError(code, text, { cause: error, remedy, serviceCode });

  if (name === 'AbortError') return fail('ABORTED', 'interrupted');
  if (name === 'CredentialsProviderError' || name === 'TokenProviderError') {
    const place = profile === undefined ? '' : ` in the profile "${profile}"`;
    return fail(
      'UNREACHABLE',
      `no AWS credentials${place}: ${credentialsProblem(message)}`,
      'run "aws configure" or "aws sso login", choose a -profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
    );
  }
  if (/Region is missing|Missing Region/.test(message)) {
    return fail('INVALID', 'no AWS region is set', 'give -region, or set AWS_REGION');
  }
  if (message.startsWith('Region not accepted')) {
    return fail('INVALID', 'the name of the region is invalid', 'write it like eu-central-1');
  }
  if (status === undefined) {
    if (!isNetworkError(error)) return fail('FAILED', message);
    const remedy = 'check your connection, the region and the endpoint';
    // Without a code, it is a timeout of the SDK, whose message names its own parts.
    const isTimeout = name === 'TimeoutError' && systemCode === undefined;
    const reason = isTimeout ? 'timeout' : message || systemCode;
    return fail('UNREACHABLE', `AWS does not answer (${reason})`, remedy);
  }

  // The answer was not one of AWS, so the error is that of a parser.
  if (/^(Unknown(Error)?|(Syntax|Type|Range)?Error)$/.test(name)) {
    return fail('FAILED', `AWS answered with HTTP status ${status} and no reason`);
  }
  const text = `${reasonOf(message)} (${name})`;
  const remedy = remedies.get(name);
  if (refusals.test(name)) return fail('UNREACHABLE', text, remedy, name);
  if (/\.NotFound$|\.Unknown$|NotFound(Exception)?$|^NoSuch/.test(name)) {
    return fail('NOT_FOUND', text, remedy, name);
  }
  if (conflicts.test(name)) return fail('CONFLICT', text, remedy, name);
  if (/^(Invalid|Missing|ValidationError)/.test(name)) return fail('INVALID', text, remedy, name);
  return fail('FAILED', text, remedy, name);
}

/** The first line, but not the command line of a program that provides credentials, which may contain secrets. */
function credentialsProblem(message: string): string {
  if (message.startsWith('Command failed')) return 'the credential_process of the profile failed';
  return (message.split('\n')[0] ?? '').replace(/\.$/, '');
}

/** EC2 appends a long encoded message to refusals, which only an administrator can decode. */
function reasonOf(message: string): string {
  return message
    .replace(/\s*Encoded authorization failure message:.*$/s, '')
    .trim()
    .replace(/\.$/, '');
}
