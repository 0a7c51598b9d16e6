/** Gives a contender a certificate for 127.0.0.1. All get the same, so that handshakes cost alike. */
import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import { Extension, GeneralName, id_ce_subjectAltName, SubjectAlternativeName } from '@peculiar/asn1-x509';
import { DAY_MS } from '../../src/base/clock.ts';
import { distinguishedName, issueCertificate } from '../../src/base/crypto/certificates.ts';
import type { Command, Contender } from '../harness/contender.ts';
import { benchPath } from '../harness/paths.ts';

const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const subject = distinguishedName({ CN: 'Benchmark' });
const names = AsnConvert.serialize(new SubjectAlternativeName([new GeneralName({ iPAddress: '127.0.0.1' })]));
const certificate = issueCertificate({
  spki: publicKey.export({ type: 'spki', format: 'der' }),
  subject,
  issuer: subject,
  issuerKey: privateKey,
  from: new Date(Date.now() - DAY_MS),
  to: new Date(Date.now() + 365 * DAY_MS),
  extensions: [new Extension({ extnID: id_ce_subjectAltName, extnValue: new OctetString(names) })],
});

/** The files have the names that MinIO expects. */
const folder = benchPath('.cache', 'tls');
export const tlsFiles = { folder, cert: join(folder, 'public.crt'), key: join(folder, 'private.key') };

/** `more` returns the arguments and variables with which the contender uses the files. */
export const withTls = (
  contender: Contender,
  more: (paths: typeof tlsFiles) => Partial<Pick<Command, 'args' | 'env'>>,
): Contender => ({
  ...contender,
  name: `${contender.name}-tls`,
  about: `as ${contender.name}, with TLS`,
  ca: certificate,
  async install() {
    await contender.install();
    mkdirSync(folder, { recursive: true });
    writeFileSync(tlsFiles.cert, certificate);
    writeFileSync(tlsFiles.key, privateKey.export({ type: 'pkcs8', format: 'pem' }), { mode: 0o600 });
  },
  command(...parts) {
    const { program, args, env } = contender.command(...parts);
    const added = more(tlsFiles);
    return { program, args: [...args, ...(added.args ?? [])], env: { ...env, ...added.env } };
  },
});
