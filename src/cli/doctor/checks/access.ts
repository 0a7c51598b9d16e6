/**
 * The checks of `lockholm doctor` for access control: credentials, TLS, SSO, proxies, the sandbox, the
 * signing of digests, the declarations for the custody report (`facts`), and multi-party approval
 * (`custodians`).
 *
 * The operator can suppress a `problem` with `--accept`, but cannot suppress a `fault` (../check.ts).
 */
import { X509Certificate } from 'node:crypto';
import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { dateProblem } from '@lockholm/audit-verifier/approvals/actions';
import { parseSignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { providerName } from '@lockholm/base/aws/issuers';
import { shareDisk } from '@lockholm/base/files/disks';
import { listIfExists } from '@lockholm/base/files/missing-files';
import { readPemFile, readTextFileSync } from '@lockholm/base/files/text-file';
import { Validity } from '@lockholm/base/files/trust/validity';
import { isLoopback } from '@lockholm/base/net/loopback';
import { programFolder } from '@lockholm/base/program-file';
import { joinList } from '@lockholm/base/text/comma-list';
import { OPERATOR } from '@lockholm/custody-rules/facts';
import { issuerParty } from '@lockholm/custody-rules/names';
import { authorityPath } from '@lockholm/operator/tls/authority-files';
import { describeMissingNames, findMissingNames, hasSigningKey } from '@lockholm/operator/tls/server-names';
import { hostNameOf } from '@lockholm/platform/api/bucket-host';
import { fetchCustodians } from '../../client/approval-request.ts';
import { OURSELVES } from '../../declarations/names.ts';
import { filesBeside } from '../../installation/layout.ts';
import { changeOfKeyHost } from '../../installation/machine-settings.ts';
import { describeDigestFallbacks } from '../../terminal/digest-fallbacks.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, fault, NEEDS_SERVER, note, PASSED, passUnless, problem, skipped } from '../check.ts';
import type { DoctorContext } from '../examine.ts';
import { checkProviderConnection } from './connections.ts';

/** Checks that no root access key is stored on the same disk as the data. */
const credentials: Check = async ({ settings: { data, recoveryFolder } }) => {
  const folders = [
    data,
    ...(recoveryFolder !== null && shareDisk(recoveryFolder, data) ? [recoveryFolder] : []),
  ];
  const paths: string[] = [];
  for (const folder of folders)
    for (const name of await listIfExists(folder))
      if (name.startsWith('credentials')) paths.push(join(folder, name));
  return passUnless(
    !existsSync(data) && skipped(`${data} does not exist.`),
    ...paths.map((path) =>
      problem(
        `${path} has an unencrypted root access key, on the same disk as the data.`,
        `mv ${quoteForShell(path)} /REMOVABLE-DISK/`,
      ),
    ),
  );
};

const tls: Check = (doctorContext) => {
  const { settings, status, set } = doctorContext;
  const isPlain =
    (settings.tls === 'off' && settings.tlsCert === null) || status?.Endpoint.startsWith('http:');
  if (!isPlain) return checkCertificate(doctorContext);
  const fix =
    settings.store === null && settings.tlsCert === null
      ? set('tls=auto')
      : set('tls-cert=FILE', 'tls-key=FILE');
  return settings.trustedProxies.length > 0
    ? note('The server uses plain HTTP. Make sure that only your proxy reaches it.', fix)
    : problem('Clients use plain HTTP.', fix);
};

/**
 * Checks that the TLS certificate is not about to expire. With `tls: auto` it checks the CA instead, because
 * the server changes its own certificate, and also that the CA vouches for the server's names and no others.
 */
async function checkCertificate({ settings, command, set }: DoctorContext) {
  const { tlsCert, data } = settings;
  const path = tlsCert ?? authorityPath(data);
  if (tlsCert === null && !existsSync(path))
    return skipped(`The CA certificate ${path} does not exist. The next start writes it.`);
  const validity = new Validity(readPemFile(path), tlsCert === null ? 'authorities' : 'servers');
  const reason = validity.problem(Date.now()) ?? validity.warning(Date.now());
  const replace = command('admin', 'ca', 'replace');
  const fix = tlsCert === null ? replace : set('tls-cert=NEW-FILE', 'tls-key=NEW-FILE');
  const missingNames = await findMissingNames(settings);
  return passUnless(
    reason !== undefined && fault(`Renew ${path}: ${reason}.`, fix),
    missingNames.length > 0 && problem(describeMissingNames(missingNames), replace, 'names'),
    tlsCert === null &&
      (await hasSigningKey(data)) &&
      problem(
        `The data folder has the key of ${path}, which can sign for any host. Replace the CA, restart the server, and give every client the new one.`,
        replace,
        'ca-key',
      ),
  );
}

const signIn: Check = (doctorContext) => {
  const { settings, set } = doctorContext;
  const { signIn: issuer, signInCa, webIdentityIssuers } = settings;
  if (issuer === null) return skipped('Single sign-on is not configured.');
  const ca = signInCa === null ? undefined : new X509Certificate(Buffer.from(signInCa, 'base64'));
  const validity = ca && new Validity(ca.toString(), 'authorities');
  const reason = validity?.problem(Date.now()) ?? validity?.warning(Date.now());
  const others = webIdentityIssuers.filter((each) => providerName(each) !== providerName(issuer));
  return passUnless(
    checkAccount(doctorContext, issuer),
    checkProviderConnection(doctorContext),
    reason !== undefined &&
      fault(`Renew sign-in-ca, or no one can sign in: ${reason}.`, set('sign-in-ca=NEW-DER-IN-BASE64')),
    others.length < webIdentityIssuers.length &&
      note(
        `Through other clients of ${issuer}, colleagues can get sessions that name no person and last 12 hours. Unless applications need those clients:`,
        set(`web-identity-issuers=${joinList(others)}`),
      ),
  );
};

/**
 * Checks that the account still has the identity provider and the roles for SSO. The account's administrators
 * can delete them.
 */
function checkAccount(doctorContext: DoctorContext, issuer: string) {
  const { settings, status, file, command } = doctorContext;
  const { signInClient, signInAccount } = settings;
  const folder = file === undefined || filesBeside(file).isSystem ? [] : ['--folder', dirname(file)];
  const operator = operatorFlags(settings.facts, providerName(issuer));
  const flags = ['--sign-in', issuer, '--sign-in-client', signInClient ?? '', ...operator, ...folder];
  const init = `lockholm init ${flags.map(quoteForShell).join(' ')} --administrators GROUP --profile PROFILE`;
  const how = 'If you gave init --groups-claim, add that. Without --profile, it uses the recovery folder.';
  switch (status?.SignIn) {
    case 'on':
      return false;
    case 'off':
      return fault('The settings for sign-in are not in force.', command('admin', 'reload'));
    case 'no-client':
      return fault(
        `No one can sign in: account ${signInAccount} lacks the provider or its client. ${how}`,
        init,
      );
    case 'no-role':
      return fault(
        `No one can sign in: no role of account ${signInAccount} trusts any SSO user or group. ${how}`,
        init,
      );
    case 'no-administrators':
      return problem(
        `No one can sign in to a role of account ${signInAccount} that has AdministratorAccess. ${how}`,
        init,
      );
    default:
      return NEEDS_SERVER;
  }
}

/**
 * Returns the flags of `init` that say who operates the identity provider. They repeat the declared facts,
 * and have a placeholder for a fact that is missing.
 */
function operatorFlags(declared: DoctorContext['settings']['facts'], issuer: string): readonly string[] {
  const party = declared.find(({ fact, about }) => fact === 'issuer' && about.issuer === issuer)?.about.party;
  if (party === undefined) return ['--sign-in-operator', 'NAME'];
  if (party === issuerParty(issuer)) return ['--sign-in-operator', OURSELVES];
  const countries = declared.flatMap(({ fact, about }) =>
    fact === 'jurisdiction' && about.party === party ? (about.jurisdiction ?? []) : [],
  );
  return ['--sign-in-operator', party, '--sign-in-jurisdiction', countries.join() || 'COUNTRIES'];
}

/**
 * Whether a network is too large to contain only trusted machines: more than 65,536 IPv4 addresses, or more
 * than an IPv6 /48.
 */
export const isWide = (network: string): boolean =>
  Number(network.split('/')[1]) < (network.includes(':') ? 48 : 16);

const proxies: Check = ({ settings, status, set }) => {
  const wide = [...settings.trustedProxies, ...(status?.Access?.TrustedProxies ?? [])].find(isWide);
  return passUnless(
    wide !== undefined &&
      problem(`Every client in ${wide} can claim any address, and HTTPS.`, set('trusted-proxies=ADDRESS')),
  );
};

/** Checks that the server accepts S3 requests with the bucket in the host name. */
const s3Domain: Check = ({ settings, set }) => {
  const { publicUrl, listen, trustedProxies } = settings;
  const isLocal = isLoopback(listen.host) && trustedProxies.length === 0;
  const [name] = publicUrl === null && !isLocal ? ['SERVER-NAME'] : hostNameOf(publicUrl);
  if (settings.s3Domain.length > 0) return PASSED;
  if (name === undefined || name === 'localhost') return skipped('The server has no public DNS name.');
  return note(
    `S3 clients that put the bucket in the host name, as most do, cannot use this server. If clients also reach it as ALIAS.${name}, add those names after commas.`,
    set(`s3-domain=${name}`),
  );
};

const anonymous: Check = ({ settings, status, command, set }) =>
  passUnless(
    Math.max(settings.anonymousRequests, status?.Access?.AnonymousRequests ?? 0) > 0 &&
      problem(
        'Buckets can be made public. If you want that, add --accept anonymous.',
        `${set('anonymous-requests=0')} && ${command('admin', 'reload')}`,
      ),
  );

const dev: Check = (doctorContext) => {
  const access = doctorContext.status?.Access;
  if (doctorContext.settings.dev || access?.Dev)
    return problem(
      'This server was created with --dev, which checks no signature. Set up a new one.',
      'lockholm init',
    );
  return access === undefined ? NEEDS_SERVER : PASSED;
};

/** The first Landlock ABI version that can block access to the sockets of service managers. */
const SOCKETS_ABI = 9;
const SANDBOX_PAGE = `less ${quoteForShell(join(programFolder, '..', 'docs/deployment/sandbox.md'))}`;

const sandbox: Check = (doctorContext) => {
  const { settings, status, manager, command, set } = doctorContext;
  const found = status?.Sandbox;
  if (settings.dev || status?.Access?.Dev)
    return skipped('A server that was created with --dev has no sandbox.');
  if (settings.sandbox === 'off' || found?.State === 'off')
    return problem('The sandbox is off, so a flaw in the server could reveal the seal.', set('sandbox=on'));
  if (found === undefined) return NEEDS_SERVER;
  if (found.State !== 'on')
    return note(
      'This system offers no Landlock, so a flaw in the server could reveal the seal.',
      SANDBOX_PAGE,
    );
  const secret = settings.keyHost === null ? settings.seal : settings.keyHostKey;
  const moved = `SEAL-FOLDER/${basename(secret)}`;
  const change = settings.keyHost === null ? `seal=${moved}` : changeOfKeyHost(settings, { key: moved });
  // The sandboxed process could reach a service manager if it runs as a user service, or as root.
  const mayReachManager = manager.length > 0 || statSync(settings.data).uid === 0;
  return passUnless(
    ...found.Readable.map((path) =>
      problem(
        `The sandbox cannot hide ${path}. Stop the server, and give the seal and its copies a folder outside data, backup and on-demand-backups.`,
        path === secret
          ? `mv ${quoteForShell(path)}* SEAL-FOLDER/ && ${set(change)}`
          : `mv ${quoteForShell(path)} SEAL-FOLDER/`,
        'readable',
      ),
    ),
    ...found.Writable.map((path) =>
      problem(
        `The sandbox cannot protect ${path}. Keep it outside data, backup and on-demand-backups.`,
        SANDBOX_PAGE,
        'writable',
      ),
    ),
    ...found.ExposedHsms.map((path) =>
      problem(
        `The sandbox cannot hide the HSMs in ${path}. Name a lasting folder outside data, backup and on-demand-backups, and restart: that moves them.`,
        set('hsm-files=HSM-FOLDER'),
        'hsms',
      ),
    ),
    ...found.Refused.map(({ Setting, Path }) =>
      problem(
        `The sandbox refuses ${Path}, which the setting ${Setting} names.`,
        command('status', '--details'),
        Setting,
      ),
    ),
    found.Abi < SOCKETS_ABI &&
      mayReachManager &&
      note(
        'On this kernel, the sandbox is effective only in a container, or for a user without a login or root privileges.',
        SANDBOX_PAGE,
      ),
  );
};

/** Checks that no engine or HSM reports that it signs digests in JavaScript. */
const digests: Check = ({ status }) => {
  if (status === undefined) return NEEDS_SERVER;
  if (status.Domain === undefined) return skipped('The engine that signs does not answer.');
  return passUnless(...describeDigestFallbacks(status).map((detail) => note(detail, SANDBOX_PAGE)));
};

/**
 * Checks that the custody declarations are complete and loaded. Otherwise the custody report may understate
 * access.
 */
const facts: Check = ({ settings, status, command }) => {
  const missing = missingFacts(settings.facts);
  const saved = new Set(settings.facts.map(({ fact, about }) => factText(fact, about)));
  const loaded = status && new Set(status.Facts.map(({ Fact, About }) => factText(Fact, About)));
  return passUnless(
    missing !== '' && problem(`The custody report does not know ${missing}.`, command('custody', 'declare')),
    loaded !== undefined &&
      saved.symmetricDifference(loaded).size > 0 &&
      fault('The declared facts are not in force.', command('admin', 'reload')),
  );
};

/** Returns a comparable form of a fact. It sorts the fields, because a database need not keep their order. */
const factText = (fact: string, about: Readonly<Record<string, string>>): string =>
  JSON.stringify([fact, Object.entries(about).toSorted()]);

function missingFacts(
  declared: readonly { fact: string; about: Readonly<Record<string, string>> }[],
): string {
  const parties = (name: string) =>
    declared.flatMap(({ fact, about: { host = 'this', party = '' } }) =>
      fact === name && ['this', hostname()].includes(host) ? party : [],
    );
  const roots = parties('root');
  const providers = parties('provider');
  const underJurisdiction = parties('jurisdiction');
  const needJurisdiction = [
    OPERATOR,
    ...providers.filter((party) => party !== 'root' && !roots.includes(party)),
  ];
  return [
    ...(roots.length === 0 ? ['who administers this machine'] : []),
    ...(providers.length === 0 ? ['who rents it out or houses it'] : []),
    ...needJurisdiction
      .filter((party) => !underJurisdiction.includes(party))
      .map((party) => `the jurisdiction of "${party}"`),
  ].join(', nor ');
}

const REQUEST = ['--request', 'FILE', '--by', 'NAME', '--reason', 'TEXT'];

/** Checks that multi-party approval is in force, and that the seal was rotated after it was set up. */
const custodians: Check = async (doctorContext) => {
  const { settings, status, file, command } = doctorContext;
  if (status === undefined) return NEEDS_SERVER;
  const found = await fetchCustodians(settings.data);
  if (found !== null)
    return passUnless(
      !(Date.parse(status.SealState.Rotated ?? '') > found.established) &&
        note(
          'With the present seal, a backup from before the custodians starts without them.',
          command('seal', 'rotate', ...REQUEST),
        ),
    );
  const prepared = file === undefined ? undefined : filesBeside(file);
  if (prepared === undefined || !existsSync(prepared.rules))
    return note(
      'Each operator acts alone. If there are several, appoint custodians: docs/audit/multi-party-approval.md has the RULES.',
      command('custodians', 'set', 'RULES', ...REQUEST),
    );
  const { rules, request } = prepared;
  return existsSync(request) && !dateProblem(parseSignedFile(readTextFileSync(request)).statement, Date.now())
    ? problem(
        'The rules are not in force. Once every custodian has signed:',
        command('custodians', 'run', request),
      )
    : problem(
        'The rules are not in force, and need a new request.',
        command('custodians', 'set', rules, ...REQUEST),
      );
};

export const accessChecks = {
  credentials,
  tls,
  'sign-in': signIn,
  proxies,
  's3-domain': s3Domain,
  anonymous,
  dev,
  sandbox,
  digests,
  facts,
  custodians,
};
