/** Prints the licences of the bundled code, for the container image. */
import { licenceNotices } from './dependencies.mjs';

console.log(licenceNotices());
