/**
 * Builds the commands with which an account owner obtains a new root access key from the operator, and then
 * secures the account. The steps after a server theft, an error message and `create-access-key` all print
 * these commands, and must use the same file and profile names.
 */

/**
 * Returns the profile name for the new key. It must be new, because the owner usually has the profiles from
 * the account's first join file (the file of credentials that the operator hands out), and `login` never
 * replaces a profile.
 */
export const newRootProfile = (account: string): string => `new-root-${account}`;

export const issueRootKeyCommand = (account: string): string =>
  `lockholm account create-access-key ${account} --out ${account}.join`;

export const secureWithIssuedKeyCommands = (account: string): readonly string[] => [
  `lockholm login ${account}.join --trust-sender --profile ${newRootProfile(account)}`,
  `lockholm account secure --profile ${newRootProfile(account)}`,
];

/**
 * Returns the commands for a server with custodians, who must approve a request for the key. The key's file
 * is encrypted to the account's registered recipient.
 */
const secureWithApprovedKeyCommands = (account: string): readonly string[] => [
  `lockholm account create-access-key ${account} --request key-${account}.json --by NAME --reason 'Replace stolen credentials'`,
  `lockholm login FILE --code CODE --profile ${newRootProfile(account)}`,
  `lockholm account secure --profile ${newRootProfile(account)}`,
];

/** Returns all steps from the creation of a root access key to the securing of its account. */
export const secureWithNewKeyCommands = (account: string, hasCustodians: boolean): readonly string[] =>
  hasCustodians
    ? secureWithApprovedKeyCommands(account)
    : [issueRootKeyCommand(account), ...secureWithIssuedKeyCommands(account)];
