/** A small STS client, with which CLI commands assume a role on a Lockholm server. */

import type { Session } from '@lockholm/aws-profiles/session';
import { areWellFormed } from '@lockholm/base/aws/credentials';
import { messageOf } from '@lockholm/base/errors';
import { createFetch } from '@lockholm/base/net/fetch';
import { commandRoute } from '@lockholm/base/net/outgoing';
import { parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { AwsCredentials } from '@lockholm/platform/bucket/aws-files';
import { parseXmlError } from '@lockholm/platform/bucket/s3-wire';
import aws4 from 'aws4';
import { Failure } from '../terminal/failure.ts';

export interface StsServer {
  readonly endpoint: URL;
  readonly region: string;
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
}

/** The server was unreachable or had an internal error, so a later attempt may succeed. */
export class Unavailable extends Failure {}

/** STS has refused the call. */
class StsRefusal extends Failure {}

/** The parameters of a call. Those without a value are not sent. */
type Input = Readonly<Record<string, string | undefined>>;

/** Rejects with StsRefusal or Unavailable. */
export const assumeRole = (server: StsServer, input: Input, caller: AwsCredentials) =>
  requestSession(server, 'AssumeRole', input, caller);

/** Rejects with StsRefusal or Unavailable. */
export const assumeRoleWithWebIdentity = (server: StsServer, input: Input) =>
  requestSession(server, 'AssumeRoleWithWebIdentity', input);

async function requestSession(
  server: StsServer,
  Action: string,
  input: Input,
  caller?: AwsCredentials,
): Promise<Required<Session>> {
  const form = new URLSearchParams({ Action, Version: '2011-06-15' });
  for (const [name, value] of Object.entries(input)) if (value) form.set(name, value);
  const { status, body } = await post(server, form.toString(), caller);
  const { origin } = server.endpoint;
  if (status !== 200) {
    const { code = `status ${status}`, message = '' } = parseXmlError(body, 'ErrorResponse') ?? {};
    const isPassing = status >= 500 || ['Throttling', 'IDPCommunicationError'].includes(code);
    throw new (isPassing ? Unavailable : StsRefusal)(
      `${origin} gave no session of ${input.RoleArn} (${code}). ${message}`.trim(),
    );
  }
  const found = parseXml(body, `${Action}Response`).one(`${Action}Result`)?.one('Credentials');
  const [accessKeyId = '', secretAccessKey = '', sessionToken = '', expiration = ''] = [
    'AccessKeyId',
    'SecretAccessKey',
    'SessionToken',
    'Expiration',
  ].map((name) => found?.one(name)?.token);
  const expires = Date.parse(expiration);
  const credentials = { accessKeyId, secretAccessKey, sessionToken };
  if (!areWellFormed(credentials) || Number.isNaN(expires))
    throw new StsRefusal(`${origin} has returned an invalid session.`);
  return { credentials, expires };
}

async function post({ endpoint, region, ca }: StsServer, body: string, caller: AwsCredentials | undefined) {
  const plain = { 'Content-Type': 'application/x-www-form-urlencoded' };
  const request = { service: 'sts', region, method: 'POST', host: endpoint.host, headers: plain, body };
  const signed = caller ? (aws4.sign(request, caller).headers ?? {}) : plain;
  const headers = Object.entries(signed).map(([name, value]) => [name, String(value)]);
  try {
    const send = createFetch(commandRoute(ca));
    const response = await send(endpoint.origin, {
      method: 'POST',
      headers: Object.fromEntries(headers),
      body,
    });
    return { status: response.status, body: Buffer.from(await response.arrayBuffer()) };
  } catch (error) {
    throw new Unavailable(
      `The call to ${endpoint.origin} failed: ${messageOf(error)}. Check that the server runs.`,
    );
  }
}
