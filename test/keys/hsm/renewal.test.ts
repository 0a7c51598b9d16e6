/** A certificate with which no client could connect would lock the cluster for ever. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AsnConvert, OctetString } from '@peculiar/asn1-schema';
import { Extension, id_ce_keyUsage, KeyUsage, KeyUsageFlags } from '@peculiar/asn1-x509';
import { DAY_MS } from '../../../src/base/clock.ts';
import { distinguishedName, issueCertificate } from '../../../src/base/crypto/certificates.ts';
import {
  checkClusterCertificate,
  checkRenewal,
  newKey,
  spkiOfKey,
} from '../../../src/keys/hsm/certificates.ts';
import { CLUSTER_ORGANIZATION } from '../../../src/keys/hsm/protocol/chain.ts';

test('a certificate whose key usage forbids certifying is refused, at first and as a renewal', () => {
  const key = newKey();
  const issuerKey = newKey();
  const issuer = distinguishedName({ CN: 'CA' });
  const ca = { issuer, issuerKey, from: new Date(Date.now() - DAY_MS), to: new Date(Date.now() + DAY_MS) };
  const trustAnchor = issueCertificate({ ...ca, subject: issuer, spki: spkiOfKey(issuerKey) });
  const withUsage = (flags: KeyUsageFlags): string =>
    issueCertificate({
      ...ca,
      subject: distinguishedName({ CN: 'cluster', O: CLUSTER_ORGANIZATION }),
      spki: spkiOfKey(key),
      extensions: [
        new Extension({
          extnID: id_ce_keyUsage,
          extnValue: new OctetString(AsnConvert.serialize(new KeyUsage(flags))),
        }),
      ],
    });
  const good = withUsage(KeyUsageFlags.keyCertSign);
  const bad = withUsage(KeyUsageFlags.digitalSignature);
  checkClusterCertificate(key, good, trustAnchor);
  checkRenewal(good, { certificate: good, trustAnchor });
  const refused = { code: 'refused', message: /add keyCertSign/ };
  assert.throws(() => checkClusterCertificate(key, bad, trustAnchor), refused);
  assert.throws(() => checkRenewal(good, { certificate: bad, trustAnchor }), refused);
});
