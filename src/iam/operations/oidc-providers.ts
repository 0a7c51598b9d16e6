/**
 * The IAM operations on OpenID Connect providers, whose tokens AssumeRoleWithWebIdentity accepts (IAM API
 * reference).
 */

import type {
  CreateOpenIDConnectProviderRequest,
  DeleteOpenIDConnectProviderRequest,
} from '@lockholm/base/aws/shapes/iam';
import { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type { OidcProvider, StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { invalidInput, limitExceeded, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import type { Iam, IamCall } from '../dependencies.ts';
import { limits, requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { byArn, type EntityResolver, wholeAccount } from '../requests/resolvers.ts';

/** Returns a provider's ARN. `name` is the issuer URL without its scheme. */
export const providerArn = (account: AccountId, name: string): string =>
  `arn:aws:iam::${account}:oidc-provider/${name}`;

/** Returns the provider name, which is the issuer URL without `https://`. Throws ValidationError. */
function nameOf(url: string): string {
  const name = url.replace(/^https:\/\//, '').replace(/\/$/, '');
  if (!url.startsWith('https://') || !URL.canParse(url) || /[?#@\s]/.test(name))
    throw new ServiceError('ValidationError', 'Invalid Open ID Connect Provider URL');
  return name;
}

function requireClientIdQuota(clientIds: readonly string[]): readonly string[] {
  if (clientIds.length > limits.clientIds)
    throw limitExceeded(`Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: ${limits.clientIds}`);
  return clientIds;
}

/** The input of an operation that identifies a provider by its ARN. */
interface NamesProvider {
  readonly OpenIDConnectProviderArn: string;
}

export const namedProvider: EntityResolver<NamesProvider, StoredEntity<'oidc-provider'>> = {
  resource: ({ OpenIDConnectProviderArn }) => OpenIDConnectProviderArn,
  find: ({ OpenIDConnectProviderArn }, { account }, { directory }) =>
    requireProvider(directory, account, OpenIDConnectProviderArn),
};

/**
 * Finds the account's provider by its ARN. The ARN is compared case-sensitively, as in policies. Otherwise a
 * caller could bypass a Deny by changing case.
 */
async function findProvider(directory: Directory, account: AccountId, arn: string) {
  const found = await directory.find(account, 'oidc-provider', arn.slice(providerArn(account, '').length));
  return found && providerArn(account, found.value.name) === arn ? found : undefined;
}

/** Returns the account's provider with exactly this ARN, or throws NoSuchEntity. */
async function requireProvider(directory: Directory, account: AccountId, arn: string) {
  const found = await findProvider(directory, account, arn);
  if (found === undefined) throw noSuchEntity(`OpenIDConnect Provider not found for arn ${arn}`);
  return found;
}

export const createOpenIDConnectProvider = operation('CreateOpenIDConnectProvider', {
  on: byArn(({ Url }: CreateOpenIDConnectProviderRequest, { account }) => providerArn(account, nameOf(Url))),
  readOnly: false,
  refuses: ['ContextProvider', 'IdentityCenterInstanceArn'],
  async run(input, call, _found, { directory }) {
    const { account, time: created } = call;
    const { value, change } = await directory.create('oidc-provider', {
      account,
      name: nameOf(input.Url),
      path: '/',
      created,
      tags: requireValidTags(input.Tags ?? []),
      clientIds: requireClientIdQuota(input.ClientIDList ?? []),
      thumbprints: input.ThumbprintList ?? [],
    });
    await call.commit(change);
    return {
      OpenIDConnectProviderArn: providerArn(account, value.name),
      Tags: value.tags.length === 0 ? undefined : value.tags,
    };
  },
});

export const getOpenIDConnectProvider = operation('GetOpenIDConnectProvider', {
  on: namedProvider,
  readOnly: true,
  run: (_input, _call, { value }) => ({
    Url: value.name,
    ClientIDList: value.clientIds,
    ThumbprintList: value.thumbprints,
    CreateDate: value.created,
    Tags: value.tags.length === 0 ? undefined : value.tags,
  }),
});

export const listOpenIDConnectProviders = operation('ListOpenIDConnectProviders', {
  on: wholeAccount,
  readOnly: true,
  async run(_input, { account }, _found, { directory }) {
    const providers = await Array.fromAsync(directory.list(account, 'oidc-provider'), ({ value }) => ({
      Arn: providerArn(account, value.name),
    }));
    return { OpenIDConnectProviderList: providers };
  },
});

/** Deleting a nonexistent provider succeeds (IAM API reference, "DeleteOpenIDConnectProvider"). */
export const deleteOpenIDConnectProvider = operation('DeleteOpenIDConnectProvider', {
  on: byArn(({ OpenIDConnectProviderArn }: DeleteOpenIDConnectProviderRequest) => OpenIDConnectProviderArn),
  readOnly: false,
  async run({ OpenIDConnectProviderArn: arn }, call, _found, { directory }) {
    if (!arn.startsWith(providerArn(call.account, ''))) throw invalidInput(`Invalid ARN ${arn}`);
    const found = await findProvider(directory, call.account, arn);
    if (found !== undefined) await call.commit(await directory.delete('oidc-provider', found));
  },
});

/** Returns the definition of an operation that applies `change` to a provider. */
const changing = <Input extends NamesProvider>(
  change: (input: Input, provider: OidcProvider) => Partial<OidcProvider>,
) => ({
  on: namedProvider,
  readOnly: false,
  async run(input: Input, call: IamCall, provider: StoredEntity<'oidc-provider'>, { directory }: Iam) {
    await call.commit(await directory.change('oidc-provider', provider, change(input, provider.value)));
  },
});

export const addClientIDToOpenIDConnectProvider = operation(
  'AddClientIDToOpenIDConnectProvider',
  changing(({ ClientID }, { clientIds }) => ({
    clientIds: requireClientIdQuota([...new Set([...clientIds, ClientID])]),
  })),
);

export const removeClientIDFromOpenIDConnectProvider = operation(
  'RemoveClientIDFromOpenIDConnectProvider',
  changing(({ ClientID }, { clientIds }) => ({
    clientIds: clientIds.filter((each) => each !== ClientID),
  })),
);

export const updateOpenIDConnectProviderThumbprint = operation(
  'UpdateOpenIDConnectProviderThumbprint',
  changing(({ ThumbprintList }) => ({ thumbprints: ThumbprintList })),
);
