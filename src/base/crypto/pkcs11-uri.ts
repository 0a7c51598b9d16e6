/**
 * Parses the PKCS#11 URI (a subset of RFC 7512) that names the key in a hardware HSM with which the server's
 * seal is opened.
 */

export interface KeyUri {
  readonly module: string;
  readonly token: string;
  /** The key's label. */
  readonly object: string;
  readonly pinFile: string;
  /** Parameters for the vendor's module. See `TokenSettings`. */
  readonly parameters: string | undefined;
  readonly generatesIv: boolean;
}

/** The label of the seal's key, unless the URI names another. */
export const SEAL_KEY_LABEL = 'lockholm-seal';

const ATTRIBUTES = ['token', 'object', 'module-path', 'pin-source', 'x-parameters', 'x-generates-iv'];

/**
 * Parses a key's URI. Returns undefined if an attribute is missing, repeated or unknown. `pin-value` is
 * deliberately not supported, because the configuration is not secret.
 */
export function parseKeyUri(uri: string): KeyUri | undefined {
  if (!uri.startsWith('pkcs11:')) return undefined;
  const found = new Map<string, string>();
  for (const attribute of uri.slice('pkcs11:'.length).split(/[;?&]/)) {
    const [name = '', ...value] = attribute.trim().split('=');
    if (!ATTRIBUTES.includes(name) || found.has(name)) return undefined;
    try {
      found.set(name, decodeURIComponent(value.join('=')));
    } catch {
      return undefined;
    }
  }
  const [token, object = SEAL_KEY_LABEL, module, source, parameters, iv] = ATTRIBUTES.map((name) =>
    found.get(name),
  );
  const pinFile = source?.replace(/^file:/, '');
  if (!token || !object || !module?.startsWith('/') || !pinFile?.startsWith('/')) return undefined;
  return { module, token, object, pinFile, parameters, generatesIv: iv === 'true' };
}
