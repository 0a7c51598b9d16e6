/**
 * Defines the settings of the API's TLS certificate, one `row` each. They need no multi-party approval, and
 * can differ between nodes. Restoring the server with outdated values is unsafe.
 */
import { oneOf, optionalPath } from './parsers.ts';
import { row, type SettingRow } from './row.ts';

export const tlsRows: readonly SettingRow[] = [
  row('tls', {
    takes: '<off|auto>',
    description:
      'set to auto to serve HTTPS with a CA that the server creates in its data folder, for trials and private networks',
    default: 'off',
    parse: oneOf(['off', 'auto']),
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('tlsCert', {
    takes: '<file>',
    description: 'the TLS certificate and its chain (PEM); it is reloaded when the file changes',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
  row('tlsKey', {
    takes: '<file>',
    description: 'the private key of the TLS certificate (PEM)',
    default: '',
    defaultText: 'none',
    parse: optionalPath,
    needsApproval: false,
    isShared: false,
    ifOutdated: 'unsafe',
  }),
];
