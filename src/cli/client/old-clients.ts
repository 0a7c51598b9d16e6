/** Warnings about AWS clients, for the commands that print a server's endpoint or CA certificate. */

/** Printed with an endpoint. An old client calls AWS instead, so the server cannot detect the mistake. */
export const OLD_CLIENTS =
  'An aws command before 2.13 or 1.29, or boto3 before 1.28, ignores the endpoint and calls AWS.';

/** Printed with a CA certificate that has no name constraints. */
export const SINGLE_PROGRAMS_ONLY =
  'Trust this CA only in programs that call this server, never system-wide: it can sign for any host.';
