/** The console's client for the CloudHSM API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/cloudhsmv2.ts';

export const cloudhsm = createClient({ name: 'cloudhsm', command: 'cloudhsmv2', protocol: 'json', model });
