/** Checks a server certificate for the faults that make every client refuse it. */
import { X509Certificate } from 'node:crypto';
import { DAY_MS } from '../../core/clock.ts';

/** PEM. */
export interface TlsCertificate {
  readonly cert: string;
  readonly key: string;
}

/** `id-kp-serverAuth` and `anyExtendedKeyUsage` (RFC 5280, section 4.2.1.12). */
const SERVER_USAGES = ['1.3.6.1.5.5.7.3.1', '2.5.29.37.0'];
const NOTICE_MS = 14 * DAY_MS;
const BEGIN = '-----BEGIN CERTIFICATE-----';

const iso = (time: number): string => new Date(time).toISOString();

/** All times are in milliseconds since the epoch. */
export class Validity {
  readonly expires: number;
  readonly #begins: number;
  readonly #leaf: X509Certificate;

  /** Only the leaf and its issuer count, because clients may find another path from there. Throws if `pem` is malformed. */
  constructor(pem: string) {
    this.#leaf = new X509Certificate(pem);
    const issuer = pem
      .split(BEGIN)
      .slice(2)
      .map((rest) => new X509Certificate(BEGIN + rest))
      .find((each) => this.#leaf.checkIssued(each));
    const chain = [this.#leaf, issuer ?? this.#leaf];
    this.#begins = Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom)));
    this.expires = Math.min(...chain.map(({ validTo }) => Date.parse(validTo)));
  }

  /** Returns why clients refuse the certificate, or undefined. */
  problem(now: number): string | undefined {
    if (now > this.expires) return `the certificate or its issuer expired at ${iso(this.expires)}`;
    if (now < this.#begins) return `the certificate is not valid before ${iso(this.#begins)}`;
    const isForServers = (this.#leaf.keyUsage ?? SERVER_USAGES).some((usage) =>
      SERVER_USAGES.includes(usage),
    );
    return isForServers ? undefined : 'the certificate is not for TLS servers';
  }

  /** Returns a warning if renewal is overdue. Short-lived certificates are usually renewed with a third of their time left. */
  warning(now: number): string | undefined {
    const notice = Math.min(NOTICE_MS, (this.expires - this.#begins) / 4);
    return this.expires - now < notice ? `it is valid until ${iso(this.expires)}` : undefined;
  }

  /** Returns why this certificate must not replace `current`, or undefined. */
  refusalToReplace(current: Validity, now: number): string | undefined {
    const isForOthers =
      current.#names.length > 0 && !this.#coversNameOf(current) && !current.#coversNameOf(this);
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
