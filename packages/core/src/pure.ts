export { queueDepthLimit } from './serf/broadcast-queues.js';
export type { IncomingEvent, IncomingQuery, QueryHandle, SerfEvent } from './serf/event.js';
export type {
  KeyOperation,
  PortState,
  QueryRequest,
  RequestId,
  SerfInput,
  TransportInput,
  WatchEnd,
  WatchId,
} from './serf/input.js';
export {
  type MemberEvent,
  type MemberEventType,
  type MemberStatus,
  type SerfMember,
  unfitTag,
} from './serf/member.js';
export { type SerfOptions, serfDefaults } from './serf/options.js';
export type { KeyReport, SerfEffect, SerfNotice, SerfOutput, SerfReport } from './serf/output.js';
export { type MembershipView, SerfNode } from './serf/serf-node.js';
export type { RestoredState } from './serf/snapshot/restored-state.js';
export { SnapshotRecorder } from './serf/snapshot/snapshot-recorder.js';
export { SnapshotState } from './serf/snapshot/snapshot-state.js';
export type { SerfTimer } from './serf/timer.js';
export type { ExchangeId, SwimInput } from './swim/input.js';
export type { Member, MemberState } from './swim/member.js';
export { type ProfileName, profiles, type SwimOptions, type SwimProfile } from './swim/options.js';
export type { SwimOutput } from './swim/output.js';
export type { Random } from './swim/random.js';
export type { Tagged } from './swim/tagged.js';
export { DecodeError } from './wire/decode-error.js';
export { type Endpoint, sameEndpoint } from './wire/endpoint.js';
export { decodeKeyText } from './wire/key-text.js';
export { Keyring } from './wire/keyring.js';
export { labelOf } from './wire/label.js';
export { decodeMessage, encodeMessage } from './wire/message-codec.js';
export type {
  GossipMessage,
  OwnPushPullState,
  Ping,
  PushPullNode,
  PushPullState,
} from './wire/messages.js';
export {
  type OpenedPacket,
  openPacket,
  type PacketSeal,
  packetOverheadBytes,
  sealPacket,
  unfragmentedBytes,
} from './wire/packet.js';
export { encodeFrame, FrameDecoder } from './wire/pipeline-frames.js';
export type { PipelineMessage } from './wire/pipeline-messages.js';
export { decodePushPull, encodePushPull } from './wire/push-pull.js';
export { decodeFilter, decodeSerfMessage, encodeSerfMessage } from './wire/serf-codec.js';
export { runSync } from './wire/steps.js';
export {
  encodeStreamUser,
  StreamDecoder,
  type StreamMessage,
  sealHello,
  sealStream,
} from './wire/stream.js';
export { encodeTags, type Tags } from './wire/tags.js';
export { type NodeVersions, serfVersions } from './wire/versions.js';
