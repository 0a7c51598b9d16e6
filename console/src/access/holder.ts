/** A user, group or role: an entity that can have policies. */
export interface Holder {
  readonly kind: 'User' | 'Group' | 'Role';
  readonly name: string;
}

/**
 * Returns the member that names the holder in an operation of its kind, such as `RoleName` in PutRolePolicy.
 */
export const nameInput = ({ kind, name }: Holder) =>
  ({ [`${kind}Name`]: name }) as Record<`${Holder['kind']}Name`, string>;
