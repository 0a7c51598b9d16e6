/** The base error types: `ServiceError` for API clients, and `CodedError` for internal errors. */

/**
 * An error that is returned to the client under its AWS error code. `fault` decides the HTTP status and
 * whether SDKs retry: client faults are 400 on the JSON protocols, server faults 5xx (KMS API reference,
 * "Common Errors").
 */
export class ServiceError extends Error {
  override readonly name = 'ServiceError';
  readonly code: string;
  readonly fault: 'client' | 'server';
  /** Absent where AWS sends no message (InvalidCiphertextException, ...). */
  readonly wireMessage: string | undefined;

  constructor(code: string, message?: string, fault: 'client' | 'server' = 'client', cause?: unknown) {
    super(message ?? code, cause === undefined ? undefined : { cause });
    this.code = code;
    this.fault = fault;
    this.wireMessage = message;
  }
}

/**
 * An error whose message must stay that of AWS, with a `detail` that names the invalid part of the input. The
 * JSON protocol sends it in the member `Detail`, which SDKs ignore.
 */
export class DetailedError extends ServiceError {
  readonly detail: string;

  constructor(code: string, message: string, detail: string) {
    super(code, message);
    this.detail = detail;
  }
}

/** Creates the ValidationException for invalid input. */
export const validationError = (message: string): ServiceError =>
  new ServiceError('ValidationException', message);
/** Creates the AccessDeniedException for a call that is not authorized. */
export const accessDenied = (message: string): ServiceError =>
  new ServiceError('AccessDeniedException', message);

/**
 * Creates a refusal that does not reveal whether the resource exists, with the same message as AWS KMS.
 * `resource` is a phrase such as `this resource`.
 */
export const deniedOrMissing = (callerArn: string, action: string, resource: string): ServiceError =>
  accessDenied(
    `User: ${callerArn} is not authorized to perform: ${action} on ${resource} because the resource does not exist in ` +
      'this Region, no resource-based policies allow access, or a resource-based policy explicitly denies access',
  );

/** The base class of errors that callers distinguish by their `code`. */
export abstract class CodedError<Code extends string> extends Error {
  readonly code: Code;
  constructor(code: Code, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** Returns the message of anything that was thrown. */
export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));
