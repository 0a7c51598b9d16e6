/** The server cuts the header from an image, and needs nothing else of a backup's format. */
export { headerOfBackup } from '../backup/header.ts';
