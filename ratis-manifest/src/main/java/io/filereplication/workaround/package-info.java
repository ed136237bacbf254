/**
 * Workarounds for bugs of Ratis. Each class describes the bug that it corrects, and can go when Ratis has a fix.
 * docs/internals/ratis.md lists all workarounds, also those in other packages.
 *
 * <p><b>Place in the flow:</b> between the gRPC server and Ratis, and around its log. This package does not know the
 * manifest.
 *
 * <ul>
 *   <li><b>A follower's requests:</b> {@code FollowerGuard}, {@code AppendReplies}, {@code AppendRules},
 *       {@code FailedSnapshotFix}, {@code InstallSettingMismatch}, {@code LogQueue}, {@code SnapshotRules},
 *       {@code StaleMatchIndexFix}, {@code StartingGroupFix}
 *   <li><b>Elections and roles:</b> {@code CampaignEnd}, {@code ElectionFixes}, {@code ElectionPause},
 *       {@code JoiningVoterFix}, {@code JointElectionFix}, {@code LastEntry}, {@code ListenerFix},
 *       {@code StartingVoterFix}, {@code VoteRules}
 *   <li><b>The leader:</b> {@code AppenderFactory}, {@code BlockedAppenderFix}, {@code CommitNoticeFix},
 *       {@code LeaderPoll}, {@code LostReplyFix}, {@code PendingTransferFix}, {@code QuorumLimitsFix},
 *       {@code RemovedLeaderFix}, {@code SlowSnapshotFix}, {@code SnapshotPieces}, {@code StagingTimeoutFix},
 *       {@code StalledAdditionFix}
 *   <li><b>The Raft directory:</b> {@code ConfigurationFileFix}, {@code ConfigurationWriteFix}, {@code DurableVoteFix},
 *       {@code LogSegments}, {@code MetadataFix}, {@code PurgeGapFix}, {@code SegmentSizeFix}, {@code SnapshotReplyFix}
 *   <li><b>Connections:</b> {@code ClientBytes}, {@code ClientChannel}, {@code DataPortFix}, {@code EntryArrivals},
 *       {@code HostNames}, {@code NativeTlsFallback}, {@code PendingWrites}, {@code StaleConnectionFix}
 *   <li><b>A server's start and end:</b> {@code CacheEvictionFix}, {@code ConfigurationHistory}, {@code InitialPeers},
 *       {@code JvmExit}, {@code LeftOverGroup}, {@code SnapshotChunkFix}, {@code UnstartedServerFix}
 *   <li><b>Tools:</b> {@code InterceptedCall}, {@code PrivateAccess}, {@code RaftInterceptors},
 *       {@code SnapshotInterceptor}
 * </ul>
 */
@io.filereplication.Internal
@org.jspecify.annotations.NullMarked
package io.filereplication.workaround;
