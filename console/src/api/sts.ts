/** The console's client for the STS API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/sts.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/sts.ts';

export const sts = createClient({ name: 'sts', protocol: 'query', model });
