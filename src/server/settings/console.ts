/** The settings of the console. */
import { listenAddress } from './parsers.ts';
import { row, type SettingRow } from './row.ts';

export const consoleRows: readonly SettingRow[] = [
  row('consoleListen', {
    takes: '<host:port|off>',
    description: 'where the console is served; beyond loopback it needs TLS',
    default: '',
    defaultText: '127.0.0.1:4567; off if --listen has port 0',
    parse: (raw, folder) => (raw === '' ? null : raw === 'off' ? raw : listenAddress(raw, folder)),
  }),
];
