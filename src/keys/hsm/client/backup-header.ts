/** The server and the hosts read the header of an image, and need nothing else of a backup's format. */
export { headerOfBackup, originOfBackup } from '../backup/header.ts';
