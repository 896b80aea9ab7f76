import { TestOperator } from '@tserf/agent/testing';
import { parseTrust } from '@tserf/signing';

export const trustDomain = 'test';

/** The operator that all simulated nodes trust. */
export const ada = new TestOperator('ada');

export const trust = parseTrust({ operators: ada.line });
