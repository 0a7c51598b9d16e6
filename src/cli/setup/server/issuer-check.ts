/**
 * Tests the connection to the SSO identity provider before `lockholm init` changes anything. It uses the
 * proxy and the CA that the server will use.
 */
import { X509Certificate } from 'node:crypto';
import { getCACertificates, TLSSocket } from 'node:tls';
import { asConnectionError, type ConnectionError } from '@lockholm/base/net/connection-error';
import { createFetch } from '@lockholm/base/net/fetch';
import { joinList } from '@lockholm/base/text/comma-list';
import { printable, quoteForShell } from '@lockholm/base/text/printable';
import {
  discoveryUrlOf,
  ISSUER_LIMITS,
  issuerRoute,
  keysUrlIn,
  unlistedKeyHost,
} from '@lockholm/platform/service/issuer-route';
import type { Settings } from '@lockholm/settings/settings';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { askYesOrNo, type Terminal } from '../../terminal/prompt.ts';

/**
 * The limits for the provider's response. The server's size limit applies, but its timeouts do not, because a
 * command can wait longer.
 */
const LIMITS = { maxBytes: ISSUER_LIMITS.maxBytes };

const refusal = (text: string, cause?: unknown) =>
  new Failure(`${text}\nNothing was changed.`, EXIT_USAGE, cause);

/**
 * Checks that the provider answers, and that its issuer matches the setting. Otherwise it rejects with a
 * Failure, whose cause is the ConnectionError if the connection failed.
 *
 * If only the system trust store has the provider's CA, it offers that CA as `sign-in-ca`. It then returns
 * the value of that setting, which the caller MUST apply. Otherwise it returns undefined.
 */
export async function checkIssuer(settings: Settings, terminal: Terminal): Promise<string | undefined> {
  const { signIn: issuer, signInCa } = settings;
  if (issuer === null) return undefined;
  const url = discoveryUrlOf(issuer);
  const response = await createFetch(issuerRoute(settings, issuer), LIMITS)(url).catch(asConnectionError);
  if (response instanceof Response) return void (await requireIssuer(response, issuer, settings));
  const root = response.code === 'EUNTRUSTED' && signInCa === null && (await findSystemCa(settings, issuer));
  if (!root)
    throw refusal(
      printable(`${url} could not be read (${response.message}): ${adviceFor(response)}.`),
      response,
    );
  const offered = await offerCa(root, issuer, terminal);
  await checkIssuer({ ...settings, signInCa: offered }, terminal);
  return offered;
}

function adviceFor({ code }: ConnectionError): string {
  if (code === 'EUNTRUSTED')
    return 'if the provider has a private certificate authority, give that with --sign-in-ca FILE';
  if (code === 'EPROXY')
    return 'check HTTPS_PROXY and NO_PROXY, or the settings https-proxy and proxy-bypass';
  return 'check --sign-in, and that this machine can reach the provider';
}

async function requireIssuer(response: Response, issuer: string, settings: Settings): Promise<void> {
  const document: unknown = response.ok && (await response.json().catch(() => undefined));
  const named: unknown = Object(document).issuer;
  if (typeof named !== 'string')
    throw refusal(
      `${discoveryUrlOf(issuer)} describes no identity provider: give --sign-in the issuer URL that yours shows.`,
    );
  // The issuer in an ID token must match the setting exactly (OpenID Connect Discovery 1.0, section 4.3).
  if (named !== issuer)
    throw refusal(
      printable(`The provider at ${issuer} calls itself ${named}: if that is yours, give it to --sign-in.`),
    );
  const keys = keysUrlIn(document, issuer);
  const host = keys && unlistedKeyHost(settings, issuer, keys);
  if (host !== undefined)
    throw refusal(
      `The provider serves its keys from another host. To allow that host, add: --issuer-key-hosts ${quoteForShell(joinList([...settings.issuerKeyHosts, host]))}`,
    );
}

/**
 * Returns the CA of the system trust store with which the provider's certificate verifies, if there is one.
 *
 * The provider can append any certificate to its chain. So the candidates come from the trust store alone,
 * and a candidate must have signed a certificate of the chain.
 */
async function findSystemCa(settings: Settings, issuer: string): Promise<X509Certificate | undefined> {
  const chain: X509Certificate[] = [];
  const send = createFetch(
    { ...issuerRoute(settings, issuer), trust: 'system' },
    {
      ...LIMITS,
      onResponse({ socket }) {
        let next = socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined;
        for (; next !== undefined; next = next.issuerCertificate) chain.push(next);
      },
    },
  );
  await send(discoveryUrlOf(issuer)).catch(() => undefined);
  const store = getCACertificates('system').map((pem) => new X509Certificate(pem));
  const isRoot = (ca: X509Certificate) => ca.subject === ca.issuer && ca.validToDate.getTime() > Date.now();
  const signerOf = (each: X509Certificate) =>
    store.filter((ca) => each.checkIssued(ca) && each.verify(ca.publicKey));
  // Look two levels up, because the trust store may have an intermediate CA that the provider does not send.
  const signers = chain.flatMap(signerOf);
  return [...signers, ...signers.flatMap(signerOf)].find(isRoot);
}

/** Returns the CA as a value of `sign-in-ca` if the operator accepts it. Rejects with Failure otherwise. */
async function offerCa(ca: X509Certificate, issuer: string, terminal: Terminal): Promise<string> {
  const value = ca.raw.toString('base64');
  const explanation = [
    `The certificate of ${issuer} is from a CA in the system trust store:`,
    `  ${printable(ca.subject.replaceAll('\n', ', '))}`,
    `  SHA-256 ${ca.fingerprint256}`,
    'The server does not use that store for SSO, because a trusted CA can impersonate any user.',
    'If this CA belongs to a TLS-inspecting proxy, exempt the provider from inspection instead.',
  ].join('\n');
  const instead = `${explanation}\nTo trust this CA for SSO, repeat the command with:\n  --sign-in-ca ${value}`;
  if (terminal.input.isTTY !== true) throw refusal(instead);
  terminal.output.write(`${explanation}\n`);
  if (!(await askYesOrNo('Trust this CA for SSO, as sign-in-ca? [no]: ', instead, terminal)))
    throw refusal('The CA was not accepted.');
  return value;
}
