import { OperationError, type OperationErrorCode } from '@tserf/core/internal';

/** Suggested remedies, keyed by AWS error code. */
const remedies: ReadonlyMap<string, string> = new Map(
  Object.entries({
    UnauthorizedOperation: '"tserf aws policy" prints the permissions that the commands need',
    AccessDenied: '"tserf aws policy" prints the permissions that the commands need',
    AccessDeniedException: '"tserf aws policy" prints the permissions that the commands need',
    AuthFailure: 'check the access key and the system clock',
    SignatureDoesNotMatch: 'check the secret access key',
    InvalidClientTokenId: 'check the access key',
    ExpiredToken: 'get new credentials, for example with "aws sso login"',
    ExpiredTokenException: 'get new credentials, for example with "aws sso login"',
    RequestExpired: 'get new credentials, or correct the system clock',
    RequestLimitExceeded: 'try again later, or with a larger -max-attempts',
    Throttling: 'try again later, or with a larger -max-attempts',
    DependencyViolation: 'it is still in use; try again later',
    IdempotentParameterMismatch: 'choose another client token',
    'InvalidAMIID.NotFound': 'each region has its own images; "tserf aws ami ls" lists them',
    'InvalidKeyPair.Duplicate': 'choose another name, or remove the key with "tserf aws key rm"',
    'InvalidKeyPair.NotFound': '"tserf aws key import" uploads your public key to AWS',
    'InvalidSubnetID.NotFound': '"tserf aws subnet ls" lists the subnets in the region',
    InsufficientInstanceCapacity: 'choose another availability zone or instance type, or try later',
    InstanceLimitExceeded: '"tserf aws limits" shows your quotas',
    VcpuLimitExceeded: '"tserf aws limits" shows your quotas',
  }),
);

/** AWS error codes for rejected credentials. */
const authErrors =
  /^(AuthFailure|SignatureDoesNotMatch|InvalidClientTokenId|UnrecognizedClientException|ExpiredToken(Exception)?|RequestExpired|OptInRequired)$/;

const conflicts =
  /(\.Duplicate|\.Conflict|AlreadyExists(Fault)?|DependencyViolation|InUse(Fault)?|IncorrectInstanceState|IdempotentParameterMismatch)$/;

/** Node.js error codes for failed connections. */
const networkErrors = /^(ECONN\w+|E(HOST|NET)\w+|ENOTFOUND|EAI_AGAIN|ETIMEDOUT|EPIPE|EPROTO)$/;

/** AWS error codes for transient failures. */
const transientErrors =
  /^(RequestLimitExceeded|Throttling(Exception)?|TooManyRequestsException|InternalError|InternalFailure|ServiceUnavailable|Unavailable)$/;

/** Whether the error is a transient network or AWS failure, so that a retry may succeed. */
export function isTransient({ serviceCode, cause }: OperationError): boolean {
  return serviceCode === undefined ? isNetworkError(cause) : transientErrors.test(serviceCode);
}

function isNetworkError(error: unknown): boolean {
  const { name, code = '' } = (error ?? {}) as NodeJS.ErrnoException;
  return name === 'TimeoutError' || networkErrors.test(code);
}

/**
 * Converts any AWS SDK error to an `OperationError`. The message never includes whole SDK objects,
 * which may contain user data or credentials.
 */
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
    return fail('INVALID', 'no AWS region is set', 'pass -region or set AWS_REGION');
  }
  if (message.startsWith('Region not accepted')) {
    return fail('INVALID', 'invalid region name', 'use a name such as eu-central-1');
  }
  if (status === undefined) {
    if (!isNetworkError(error)) return fail('FAILED', message);
    const remedy = 'check your connection, the region and the endpoint';
    // An error without a code is the SDK's own timeout, whose message mentions SDK internals.
    const isTimeout = name === 'TimeoutError' && systemCode === undefined;
    const reason = isTimeout ? 'timeout' : message || systemCode;
    return fail('UNREACHABLE', `cannot reach AWS (${reason})`, remedy);
  }

  // A generic error name means that the SDK couldn't parse the response, which therefore didn't
  // come from AWS.
  if (/^(Unknown(Error)?|(Syntax|Type|Range)?Error)$/.test(name)) {
    return fail('FAILED', `AWS responded with HTTP status ${status} and no error message`);
  }
  const text = `${reasonOf(message)} (${name})`;
  const remedy = remedies.get(name);
  if (authErrors.test(name)) return fail('UNREACHABLE', text, remedy, name);
  if (/\.NotFound$|\.Unknown$|NotFound(Exception)?$|^NoSuch/.test(name)) {
    return fail('NOT_FOUND', text, remedy, name);
  }
  if (conflicts.test(name)) return fail('CONFLICT', text, remedy, name);
  if (/^(Invalid|Missing|ValidationError)/.test(name)) return fail('INVALID', text, remedy, name);
  return fail('FAILED', text, remedy, name);
}

/**
 * Returns the first line of the message, but never the `credential_process` command line, which may
 * contain secrets.
 */
function credentialsProblem(message: string): string {
  if (message.startsWith('Command failed')) return 'the credential_process command failed';
  return (message.split('\n')[0] ?? '').replace(/\.$/, '');
}

/**
 * Strips the long encoded message that EC2 appends to authorization failures. Only an administrator
 * can decode it.
 */
function reasonOf(message: string): string {
  return message
    .replace(/\s*Encoded authorization failure message:.*$/s, '')
    .trim()
    .replace(/\.$/, '');
}
