/** Derives the network settings of the AWS SDK from a profile: endpoints, proxies and trusted CAs. */
import { commandRoute } from '@lockholm/base/net/outgoing';
import { type ResolvedProfile, readCaBundle } from '../resolve.ts';
import { SdkHandler } from './handler.ts';

export interface SdkSettings {
  /** The certificates to trust instead of the system's, in PEM. */
  readonly ca: string | undefined;
  /**
   * Returns the settings of a new client of the service with this SDK service ID. Each client has its own
   * sockets, which it closes.
   */
  clientSettings(service: string): EndpointSettings & {
    readonly profile: string;
    readonly requestHandler: SdkHandler;
  };
}

/** Returns a profile's settings. Rejects with a ProfileError if its CA bundle cannot be read. */
export async function readSdkSettings(resolved: ResolvedProfile): Promise<SdkSettings> {
  const { name: profile, caBundle } = resolved;
  const ca = caBundle ? readCaBundle(caBundle, profile) : undefined;
  const clientSettings = (service: string) => ({
    profile,
    ...endpointSettings(resolved.endpointOf(service), resolved),
    requestHandler: new SdkHandler(commandRoute(ca), 60_000),
  });
  return { ca, clientSettings };
}

type EndpointSettings = ReturnType<typeof endpointSettings>;

/** Returns the settings that send a client's calls to `endpoint`, or to AWS if that is undefined. */
export const endpointSettings = (
  endpoint: string | undefined,
  profile?: Pick<ResolvedProfile, 'usesFips' | 'usesDualStack'>,
) => ({
  ignoreConfiguredEndpointUrls: true,
  // The SDK rejects the FIPS and dual-stack options if an endpoint is set.
  useFipsEndpoint: !endpoint && profile?.usesFips === true,
  useDualstackEndpoint: !endpoint && profile?.usesDualStack === true,
  ...(endpoint && { endpoint }),
});
