/**
 * The console's client for Lockholm's own API (audit log, custody reports, sign-in), with the API's types.
 */

import * as model from '../../../src/base/aws/shapes/lockholm.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/lockholm.ts';

export const lockholm = createClient({ name: 'lockholm', protocol: 'json', model });
