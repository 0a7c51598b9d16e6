/** The messages between the benchmark and its load processes, over IPC. */

/** The durations of a turn's two phases. */
export interface Span {
  readonly warmUpMs: number;
  readonly measureMs: number;
}

/** The plan for bench/load.ts, which sends HTTP requests. */
export interface LoadPlan extends Span {
  readonly host: string;
  readonly port: number;
  /** If set, connections use TLS and trust this authority, in PEM. */
  readonly ca?: string;
  readonly connections: number;
  /** Sent round-robin. */
  readonly requests: readonly LoadRequest[];
}

export interface LoadRequest {
  /**
   * The request in base64. If `bodyBytes` is set, the load generator appends a random body of that length.
   */
  readonly bytes: string;
  readonly bodyBytes?: number;
  /** The expected length of the response body. */
  readonly answerBytes?: number;
}

/** The parameters shared by bench/hsm-load.ts and bench/softhsm-load.ts. */
interface CipherWork extends Span {
  readonly operation: 'Encrypt' | 'Decrypt';
  readonly plaintextBytes: number;
}

/** The plan for bench/hsm-load.ts, which calls an HSM over one connection. */
export interface HsmPlan extends CipherWork {
  readonly host: string;
  readonly port: number;
  readonly clusterId: string;
  /** The customer's CA certificate, PEM. */
  readonly anchor: string;
  readonly user: string;
  readonly password: string;
  readonly handle: string;
  readonly inFlight: number;
}

/** The plan for bench/softhsm-load.ts, which creates and uses a PKCS #11 token in its own process. */
export interface SoftHsmPlan extends CipherWork {
  /** The path of pkcs11js. */
  readonly pkcs11js: string;
  /** The path of SoftHSM's library. */
  readonly library: string;
}

/** The plan for bench/pkcs11-load.ts, which generates a key pair and signs with it. */
export interface SigningPlan extends Span {
  readonly pkcs11js: string;
  /** The path of the PKCS #11 module. */
  readonly library: string;
  readonly pin: string;
  readonly keySpec: 'RSA_2048' | 'ECC_NIST_P256';
}

export interface LoadResult {
  readonly seconds: number;
  /** The number of responses with status 200 and the expected length. */
  readonly answers: number;
  /** The number of other responses and lost connections. */
  readonly errors: number;
  /** The first error's description, empty when there was none. */
  readonly firstError: string;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

export type LoadMessage =
  | { readonly type: 'ready' }
  | { readonly type: 'measuring' }
  | { readonly type: 'done'; readonly result: LoadResult };
