export interface BridgeInfo {
  readonly BridgeNfIptables?: boolean;
  readonly ServerVersion?: string;
}

/** Whether an engine says that the kernel doesn't filter bridges. Docker 28 says so even if it does. */
export function lacksBridgeFilter({ BridgeNfIptables, ServerVersion = '0' }: BridgeInfo): boolean {
  return BridgeNfIptables === false && Number.parseInt(ServerVersion, 10) < 28;
}
