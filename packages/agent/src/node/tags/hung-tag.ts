/** The gossip thread sets this tag while the agent's main thread doesn't respond. */
export const hungTag = 'hung';
