/** Gives commander the typings that infer a command's options from its flags. Nothing of them is shipped. */
declare module 'commander' {
  export * from '@commander-js/extra-typings';
}
