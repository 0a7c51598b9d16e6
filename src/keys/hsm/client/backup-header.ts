/**
 * The parts of the HSM backup format that the server and the hosts may use. They only read a backup's header.
 */
export { headerOfBackup, originOfBackup } from '../backup/header.ts';
export { FormatVersionError } from '../protocol/format-version.ts';
