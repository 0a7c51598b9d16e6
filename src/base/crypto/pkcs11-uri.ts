/**
 * Parses the PKCS#11 URI (a subset of RFC 7512) of a key in a hardware HSM. The server uses that key to open
 * its seal, the file that protects the root key.
 */

export interface KeyUri {
  /** The path of the vendor's PKCS#11 library. */
  readonly module: string;
  /** The label of the PKCS#11 token. */
  readonly token: string;
  /** The key's label. */
  readonly object: string;
  readonly pinFile: string;
  /** Vendor-specific parameters with which the library is initialized. */
  readonly parameters: string | undefined;
}

/** The label of the seal's key, unless the URI names another. */
export const SEAL_KEY_LABEL = 'lockholm-seal';

const ATTRIBUTES = ['token', 'object', 'module-path', 'pin-source', 'x-parameters'];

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
  const [token, object = SEAL_KEY_LABEL, module, source, parameters] = ATTRIBUTES.map((name) =>
    found.get(name),
  );
  const pinFile = source?.replace(/^file:/, '');
  if (!token || !object || !module?.startsWith('/') || !pinFile?.startsWith('/')) return undefined;
  return { module, token, object, pinFile, parameters };
}
