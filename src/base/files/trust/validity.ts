/**
 * Checks TLS certificates for problems that would make every peer refuse them, such as expiry or a wrong key
 * usage.
 */
import { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../clock.ts';

/** A certificate chain and its private key, in PEM. */
export interface TlsCertificate {
  readonly cert: string;
  readonly key: string;
}

/** The extended key usages of RFC 5280, section 4.2.1.12. */
const USAGES = { servers: '1.3.6.1.5.5.7.3.1', clients: '1.3.6.1.5.5.7.3.2' } as const;
const ANY_USAGE = '2.5.29.37.0';
/** The warning period before a certificate expires. */
const NOTICE_MS = 14 * DAY_MS;
/** The warning period for a CA. It is longer, because a new CA must be distributed to other machines. */
const AUTHORITY_NOTICE_MS = 90 * DAY_MS;

/**
 * The purpose of a PEM file. With `servers` or `clients` the file has a certificate with its chain, and with
 * `authorities` it has CAs to trust.
 */
export type Purpose = keyof typeof USAGES | 'authorities';

/** Splits a PEM file into its certificates. Throws if one is malformed. */
export const certificatesIn = (pem: string): readonly X509Certificate[] =>
  pem
    .split(/(?=-----BEGIN (?:TRUSTED )?CERTIFICATE-----)/)
    .filter((part) => /^-----BEGIN (?:TRUSTED )?CERTIFICATE-----/.test(part))
    .map((part) => new X509Certificate(part));

const iso = (time: number): string => new Date(time).toISOString();

/** The validity period and purpose of a certificate file. All times are in milliseconds since the epoch. */
export class Validity {
  readonly expires: number;
  readonly #begins: number;
  readonly #leaf: X509Certificate;
  readonly #purpose: Purpose;

  /**
   * Parses a PEM file, or throws if it is malformed. In a chain, only the leaf and its issuer count, because
   * peers may find another path from there. In a list of CAs, the one that expires last counts, because the
   * file has both the old and the new CA during a rotation.
   */
  constructor(pem: string, purpose: Purpose = 'servers') {
    const all = certificatesIn(pem);
    const [leaf, ...others] =
      purpose === 'authorities'
        ? all.toSorted((a, b) => Date.parse(b.validTo) - Date.parse(a.validTo)).slice(0, 1)
        : all;
    if (leaf === undefined) throw new Error('it has no certificate in PEM');
    this.#leaf = leaf;
    this.#purpose = purpose;
    const chain = [leaf, others.find((each) => leaf.checkIssued(each)) ?? leaf];
    this.#begins = Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom)));
    this.expires = Math.min(...chain.map(({ validTo }) => Date.parse(validTo)));
  }

  /** Returns why peers refuse the certificate, or undefined. */
  problem(now: number): string | undefined {
    if (now > this.expires) return `the certificate or its issuer expired at ${iso(this.expires)}`;
    // A list of CAs may contain the next CA before it is valid.
    if (this.#purpose === 'authorities') return undefined;
    if (now < this.#begins) return `the certificate is not valid before ${iso(this.#begins)}`;
    const allowed: readonly string[] = [USAGES[this.#purpose], ANY_USAGE];
    const fits = (this.#leaf.keyUsage ?? allowed).some((usage) => allowed.includes(usage));
    return fits ? undefined : `the certificate is not for TLS ${this.#purpose}`;
  }

  /**
   * Returns a warning if renewal is overdue. The warning period is at most a quarter of the lifetime, because
   * short-lived certificates are usually renewed with a third of their time left.
   */
  warning(now: number): string | undefined {
    const notice = Math.min(
      this.#purpose === 'authorities' ? AUTHORITY_NOTICE_MS : NOTICE_MS,
      (this.expires - this.#begins) / 4,
    );
    return this.expires - now < notice ? `it is valid until ${iso(this.expires)}` : undefined;
  }

  /** Returns why this certificate must not replace `current`, or undefined. */
  refusalToReplace(current: Validity, now: number): string | undefined {
    // Whether the new certificate and the current one have no host name in common.
    const isForOthers =
      this.#purpose === 'servers' &&
      current.#names.length > 0 &&
      !this.#coversNameOf(current) &&
      !current.#coversNameOf(this);
    return (
      this.problem(now) ??
      (isForOthers ? 'the certificate has none of the names in use; to change them all, restart' : undefined)
    );
  }

  get #names(): readonly string[] {
    return this.#leaf.subjectAltName?.split(', ') ?? [];
  }

  #coversNameOf(other: Validity): boolean {
    return other.#names.some(
      (name) =>
        this.#names.includes(name) || (name.startsWith('DNS:') && this.#leaf.checkHost(name.slice(4))),
    );
  }
}
