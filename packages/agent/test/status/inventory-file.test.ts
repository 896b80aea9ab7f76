import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { AgentStateFiles } from '../../src/state/agent-state-files.js';
import { InventoryFile, inventoryFormat } from '../../src/status/inventory/inventory-file.js';
import { InventoryTable } from '../../src/status/inventory/table.js';

test('a save waits for the write that an earlier save has queued', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-inventory-file-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'inventory.json');
  const state = await new AgentStateFiles(() => {}).open(path, inventoryFormat);
  const file = new InventoryFile(state, new InventoryTable('web-1'));

  void file.save();
  await file.save();

  expect(existsSync(path)).toBe(true);
});
