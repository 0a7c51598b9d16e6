/** The console's client for the EC2 API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/ec2.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/ec2.ts';

export const ec2 = createClient({ name: 'ec2', protocol: 'ec2', model });
