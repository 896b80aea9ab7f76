import { createHash } from 'node:crypto';
import { validEntries } from '@tserf/agent/experimental';
import type { StateFile, StateFormat } from '@tserf/agent/plugin';
import { Ledger, type LedgerData, ledgerSchema } from '../alerts/ledger.js';

/** At worst, losing the file repeats an alert. */
export const ledgerFormat: StateFormat<LedgerData> = {
  version: 1,
  kind: 'cache',
  schema: ledgerSchema,
  empty: { entries: [], notices: [] },
  salvage: (data) => ({
    entries: validEntries(ledgerSchema.shape.entries.element, Object(data).entries),
    notices: validEntries(ledgerSchema.shape.notices.element, Object(data).notices),
  }),
};

type LedgerFile = Pick<StateFile<LedgerData>, 'value' | 'save'>;

/** A ledger that persists every change. */
export class SavedLedger extends Ledger {
  readonly #file: LedgerFile | undefined;
  #digest = digestOf(this);
  #saving: Promise<unknown> | undefined;

  constructor(file: LedgerFile | undefined) {
    super();
    this.#file = file;
    if (file !== undefined) this.merge(file.value, Date.now());
  }

  /** A hash of the ledger's content. */
  get digest(): string {
    return this.#digest;
  }

  override merge(data: LedgerData, wallMs: number): void {
    super.merge(data, wallMs);
    const digest = digestOf(this);
    if (digest !== this.#digest) this.#saving = this.#file?.save(this.toJSON());
    this.#digest = digest;
  }

  /**
   * Resolves once the current content is stored. Never rejects, because a full disk must not
   * prevent the alert about it.
   */
  async saved(): Promise<void> {
    await this.#saving;
  }
}

function digestOf(ledger: Ledger): string {
  return createHash('sha256').update(JSON.stringify(ledger)).digest('base64url');
}
