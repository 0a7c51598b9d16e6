/** The causes of the problems and notes that a migration reports. */
import type { Problem, Report } from '../copier/contract.ts';

/**
 * The advice for each cause, and whether the cause leaves the migration incomplete. The copier and
 * `ciphertexts/` define further causes.
 */
const causes = {
  unreadable: [true, 'These cannot be read at the source. Allow the call, or leave them out with --except.'],
  'region-unreadable': [
    true,
    'The keys of these Regions cannot be listed at the source. Allow kms:ListKeys, or name each Region that you use with --region NAME.',
  ],
  'unreadable-here': [
    true,
    'These cannot be read here, and so were not compared. Allow the call, or run the command as the user or role that began the migration.',
  ],
  'not-written': [true, 'The server refused these. Remove the cause, or set them yourself, and run again.'],
  'public-blocked': [
    true,
    'These bucket policies are public, and Block Public Access refuses them here. If a bucket is meant to be public, run its command, and run again. An s3control command affects the whole account.',
  ],
  waiting: [true, 'These were not set, because they wait for something else in this list.'],
  undecided: [true, 'These need a decision. Add --accept with the id of each.'],
  'changed-meanwhile': [true, 'These changed during the run, or another run is copying them. Run again.'],
  'deny-left-out': [
    true,
    'These identities were not copied, because --except leaves out their permissions boundary, or a policy with a Deny.',
  ],
  'needs-policy': [
    true,
    'These policies cannot be translated, so their buckets, keys, users and roles stay closed. Edit each proposal, save it without ".proposed" in its name, and run again with --policies FOLDER.',
  ],
  'needs-policy-in-use': [
    true,
    'These policies cannot be translated, and the policy that is in use here may lack their restrictions. If you supplied it, add --policies FOLDER to every run. Otherwise check it now: edit the proposal, set it here yourself, save it without ".proposed" in its name, and run again with --policies FOLDER.',
  ],
  'lacks-restriction': [
    true,
    "These existed here before, and lack a Deny or a permissions boundary that they have at the source. What depends on them waits. Add the source's restrictions to them here, or leave them out with --except.",
  ],
  'key-cannot-move': [
    true,
    'The material of these keys cannot leave the source, and other material would break their users. Keep them there, or replace them, and leave them out with --except.',
  ],
  'key-needs-material': [
    true,
    'These keys lack their original material here. Import it (docs/kms/importing-key-material.md), and run again. Until then, only you can reach them.',
  ],
  'key-becomes-ordinary': [
    false,
    'These keys are imported or in a custom key store at the source. Here, KMS generates their key material, which never expires. To create them in a custom key store, add --key-store before the first run.',
  ],
  'key-outside-store': [
    false,
    'These are multi-Region keys, which a custom key store cannot hold. KMS generates their key material.',
  ],
  'key-not-rotated': [
    false,
    'These keys are rotated at the source, but a key in a custom key store cannot be rotated.',
  ],
  'key-pending-deletion': [
    false,
    'These keys are pending deletion at the source. They are copied as disabled keys, and are not deleted here.',
  ],
  'removed-here': [false, 'These were deleted here after a cutover, and are not copied again.'],
  'bucket-deleted': [
    false,
    'These buckets were deleted at the source. Delete them here if you do not need them.',
  ],
  'kept-here': [false, 'These already existed in Lockholm, and keep their own settings.'],
  'only-here': [false, 'These exist only here. Their policies also apply to the migrated keys and buckets.'],
  provider: [
    false,
    'These identity providers are copied. Their tokens can assume the roles that trust them.',
  ],
  'own-actions': [
    false,
    'These policies also allow the actions of lockholm:, which the source does not have. Add a Deny if that is too much.',
  ],
  'store-key': [
    false,
    'These keys of the S3 store are not copied. Their objects get the key aws/s3, which every reader of the bucket may use.',
  ],
  'other-account': [
    false,
    'Access for other accounts is left out. If an account has the same owner here, add --keep-account NUMBER.',
  ],
  'unknown-principal': [false, 'Access for these principals is left out, because they do not exist here.'],
  'allow-left-out': [
    false,
    'These policies lose an Allow, because its condition key has no value here. Add another Allow if you need the access.',
  ],
  'service-role': [
    false,
    'These roles for services such as ECS, Lambda and EC2 are copied, but no service can assume them here. Give each application an access key or a web identity token that may assume its role: docs/deployment/migrating-an-account.md',
  ],
  'unknown-action': [false, 'These actions are left out, because they do not exist here.'],
  'not-selected': [false, 'These lose a policy or a group that --except leaves out.'],
  'no-longer-selected': [
    false,
    'An earlier run copied these identities, and --except now leaves them out. They stay active here, even if the source has revoked their access.',
  ],
  'aws-role': [false, 'These roles belong to AWS services or to IAM Identity Center, and are not copied.'],
  'policy-copied': [
    false,
    'These AWS managed policies are copied as customer managed policies under the path /from-aws/. Principals that may edit policies can edit the copies.',
  ],
  credentials: [
    false,
    'Access keys, passwords and MFA devices are not copied. Create an access key for each user, with your profile for Lockholm: aws iam create-access-key --profile PROFILE --user-name NAME',
  ],
  'setting-left-out': [
    false,
    'These settings are not copied. Replace them if you need them (docs/reference/compatibility.md).',
  ],
  'blocks-adoption': [
    false,
    'After the cutover, the policies of these keys may prevent you from adopting ciphertexts. Adopt all ciphertexts first, or allow yourself kms:Encrypt and kms:Decrypt in those policies.',
  ],
  'blocks-buckets': [
    false,
    'After the cutover, the policies of these keys may prevent you from mirroring buckets that are outside the selection. Select every bucket that uses such a key, or allow yourself kms:GenerateDataKey and kms:Decrypt in its policy.',
  ],
  'key-not-selected': [
    true,
    'Objects were copied into these buckets under a key that is neither selected nor cut over. Select the key too, or cut over its account first.',
  ],
  'key-deleted-here': [
    true,
    'These keys are pending deletion here. Cancel the deletion, or leave them out with --except.',
  ],
  'cut-over': [
    false,
    'These were cut over earlier, and are no longer mirrored. Their objects are compared only with --cutover or --compare-details.',
  ],
  'not-applied': [false, 'These differ at the source, but are in use here and stay as they are.'],
  'details-compared': [
    false,
    'The tags, ACLs and locks of these buckets were last compared in full at the time shown. Later changes to tags may not be copied. To compare them now, add --compare-details.',
  ],
  'buckets-only': [
    false,
    'This store has no STS, so only its buckets are copied. Create users and policies yourself.',
  ],
} as const satisfies Readonly<Record<string, readonly [isIncomplete: boolean, advice: string]>>;

export type Cause = keyof typeof causes;
export type Note = (cause: Cause, subject: string) => void;

export function problemOf(cause: Cause, subject: string): Problem {
  const [isIncomplete, advice] = causes[cause];
  return { cause, subject, advice, isIncomplete };
}

/** Returns a function that reports a problem with the advice for its cause. */
export const noteTo =
  (report: Report): Note =>
  (cause, subject) =>
    report(problemOf(cause, subject));
