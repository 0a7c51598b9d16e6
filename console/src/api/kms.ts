/** The console's client for the KMS API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/kms.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/kms.ts';

export const kms = createClient({ name: 'kms', protocol: 'json', model });
