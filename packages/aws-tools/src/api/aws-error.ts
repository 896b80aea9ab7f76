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
    ExpiredToken: 'get new credentials',
    ExpiredTokenException: 'get new credentials',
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

/** Node.js error codes for a certificate whose issuer is unknown. */
const certificateErrors = /SELF_SIGNED_CERT|^UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF_SIGNATURE)/;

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
export function toOperationError(error: unknown, credentialsOrigin?: string): OperationError {
  if (error instanceof OperationError) return error;
  const { name, message, code: systemCode } = error as NodeJS.ErrnoException;
  const status = (error as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode;
  const fail = (code: OperationErrorCode, text: string, remedy?: string, serviceCode?: string) =>
    new OperationError(code, text, { cause: error, remedy, serviceCode });

  if (name === 'AbortError') return fail('ABORTED', 'interrupted');
  if (status === undefined) {
    if (certificateErrors.test(systemCode ?? '')) {
      const remedy =
        'to trust a private CA, set NODE_EXTRA_CA_CERTS; tserf does not use AWS_CA_BUNDLE or ca_bundle';
      return fail('UNREACHABLE', `cannot verify the certificate of AWS (${message})`, remedy);
    }
    if (!isNetworkError(error)) return fail('FAILED', message);
    const proxy = ['https_proxy', 'HTTPS_PROXY'].find((variable) => process.env[variable]);
    const unused = proxy === undefined ? '' : `; requests to AWS do not use ${proxy}`;
    const remedy = `check your connection, the region and the endpoint${unused}`;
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
  if (authErrors.test(name)) {
    const origin = credentialsOrigin ? `, with the credentials of ${credentialsOrigin}` : '';
    return fail('UNREACHABLE', `${text}${origin}`, remedy, name);
  }
  if (/\.NotFound$|\.Unknown$|NotFound(Exception)?$|^NoSuch/.test(name)) {
    return fail('NOT_FOUND', text, remedy, name);
  }
  if (conflicts.test(name)) return fail('CONFLICT', text, remedy, name);
  if (/^(Invalid|Missing|ValidationError)/.test(name)) return fail('INVALID', text, remedy, name);
  return fail('FAILED', text, remedy, name);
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
