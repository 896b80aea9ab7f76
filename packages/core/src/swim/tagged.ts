/**
 * Builds a discriminated union from a table. Each key of `Table` is the tag of one variant, and its
 * value holds that variant's other fields. Use `object` for variants without fields.
 */
export type Tagged<Table, Tag extends string = 'type'> = {
  [Key in keyof Table]: Readonly<Record<Tag, Key> & Table[Key]>;
}[keyof Table];
