/** The server cannot notice such a client, so the commands that hand out an endpoint print this. */
export const OLD_CLIENTS =
  'An aws command before 2.13 or 1.29, or boto3 before 1.28, ignores the endpoint and calls AWS.';

/** The commands that hand out a server's own CA print this. The CA has no name constraints. */
export const SINGLE_PROGRAMS_ONLY =
  'Trust this CA only in programs that call this server, never system-wide: it can sign for any host.';
