/** The remediation that takes identity policies away from one of the owner's own users or roles. */

import { shellCommand as sh } from '@lockholm/base/text/printable';
import { joinWords } from '@lockholm/custody-rules/party-names';
import type { Attachment, Permit, RemovedPermits } from '../../collect/access.ts';
import type { Remediation } from './remediations.ts';

const isCut = (cuts: RemovedPermits, { policy }: Attachment): boolean =>
  cuts.some((cut) => cut.policy === policy);

/**
 * Returns the further policies that a user loses with those in `cuts`. To lose a group's policy, the user
 * leaves that group, and so loses its other policies too. A simulation must know that, because one of them
 * may have a Deny.
 */
export function lostWith(
  cuts: RemovedPermits,
  cut: Permit,
  attachments: readonly Attachment[],
): RemovedPermits {
  const left = attachments.flatMap((each) => (isCut(cuts, each) && each.group) || []);
  const kept = attachments.filter(({ group }) => group === undefined || !left.includes(group));
  return attachments
    .filter((each) => !isCut(cuts, each) && kept.every(({ policy }) => policy !== each.policy))
    .map(({ policy }) => ({ ...cut, policy }));
}

/** Returns the remediation after which the user or role `arn` has none of the policies in `cuts`. */
export function removePolicies(
  arn: string,
  cuts: RemovedPermits,
  attachments: readonly Attachment[],
): Remediation {
  const kind = arn.includes(':user/') ? 'user' : 'role';
  const name = arn.slice(arn.lastIndexOf('/') + 1);
  const holder = `--${kind}-name ${sh`${name}`}`;
  const removalOf = ({ policy, inline, group }: Attachment): readonly [what: string, command: string] => {
    if (group !== undefined)
      return [
        `remove ${kind}/${name} from the group ${group}`,
        `aws iam remove-user-from-group ${holder} ${sh`--group-name ${group}`}`,
      ];
    if (inline !== undefined)
      return [
        `delete the inline policy ${inline} of ${kind}/${name}`,
        `aws iam delete-${kind}-policy ${holder} ${sh`--policy-name ${inline}`}`,
      ];
    return [
      `detach the policy ${policy.slice(policy.lastIndexOf('/') + 1)} from ${kind}/${name}`,
      `aws iam detach-${kind}-policy ${holder} ${sh`--policy-arn ${policy}`}`,
    ];
  };
  const removals = new Map(attachments.filter((each) => isCut(cuts, each)).map(removalOf));
  return {
    what: joinWords([...removals.keys()]),
    impact: [
      `The ${kind} ${name} loses everything that the removed policies allow, and not only this access. If it needs the rest, give it a narrower policy.`,
      'Any Deny in the removed policies ends too, which can give access to other data. First copy such statements into a policy that stays.',
    ],
    steps: [...removals.values()],
  };
}
