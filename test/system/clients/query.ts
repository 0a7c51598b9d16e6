/** Calls IAM and STS from this process, which is cheaper than starting a stock client. */
import aws4 from 'aws4';
import type { Credentials, Reachable } from './environment.ts';

const VERSIONS = { iam: '2010-05-08', sts: '2011-06-15' } as const;

export type AnyCredentials = Credentials & { readonly sessionToken?: string };

/** Returns the text of the response's innermost elements, by name. An error has the element `Code`. */
export async function query(
  { endpoint }: Reachable,
  credentials: AnyCredentials,
  service: keyof typeof VERSIONS,
  Action: string,
  input: Readonly<Record<string, string>> = {},
): Promise<Record<string, string>> {
  const body = new URLSearchParams({ Action, Version: VERSIONS[service], ...input }).toString();
  const request = {
    service,
    region: 'us-east-1',
    method: 'POST',
    host: new URL(endpoint).host,
    path: '/',
    body,
  };
  const headers = aws4.sign(request, credentials).headers as Record<string, string>;
  const xml = await (await fetch(endpoint, { method: 'POST', headers, body })).text();
  return Object.fromEntries(xml.matchAll(/<(\w+)>([^<]*)<\//g).map(([, name, text]) => [name, text]));
}

/** Returns the credentials in a response. Throws if it has none. */
export function credentialsIn({
  AccessKeyId,
  SecretAccessKey,
  SessionToken,
  Message,
}: Record<string, string>): AnyCredentials {
  if (AccessKeyId === undefined || SecretAccessKey === undefined) throw new Error(Message);
  return {
    accessKeyId: AccessKeyId,
    secretAccessKey: SecretAccessKey,
    ...(SessionToken !== undefined && { sessionToken: SessionToken }),
  };
}
