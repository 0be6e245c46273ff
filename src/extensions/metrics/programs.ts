import type { TopicStats } from '../../cluster/api/topics/topic-counters.ts';
import type { ClusterStats } from '../../cluster/bridge/stats.ts';
import { WARNING_CODES } from '../../core/util/warning-codes.ts';
import { counter, gauge, zerosFor } from './metric.ts';
import type { Metric } from './text.ts';

/** The metrics of topics and warnings. The totals have names of their own, so that a sum over `topic` is right. */
export function programMetrics({
  topics = [],
  notJson = 0,
  warnings = [],
}: Pick<ClusterStats, 'topics' | 'notJson' | 'warnings'>): Metric[] {
  const [all, ...busiest] = topics;
  const byTopic = (field: Exclude<keyof TopicStats, 'topic'>) =>
    ['topic', Object.fromEntries(busiest.map((stats) => [stats.topic, stats[field]]))] as const;
  return [
    counter('hearsay_topic_sent_total', 'Messages sent, for the 50 busiest topics.', byTopic('sent')),
    counter('hearsay_topic_received_total', 'Messages received, for the 50 busiest topics.', byTopic('received')),
    counter('hearsay_topic_gaps_total', 'Gaps in the messages, for the 50 busiest topics.', byTopic('gaps')),
    gauge('hearsay_topic_subscribers', 'Subscriptions, for the 50 busiest topics.', byTopic('subscribers')),
    counter('hearsay_all_topics_messages_total', 'Messages of all topics.', [
      'direction',
      { sent: all?.sent ?? 0, received: all?.received ?? 0 },
    ]),
    counter('hearsay_all_topics_gaps_total', 'Gaps in the messages of all topics.', all?.gaps ?? 0),
    counter('hearsay_not_json_total', 'Messages that subscribeJson() has skipped.', notJson),
    counter('hearsay_warnings_total', 'Warnings that this node has given.', [
      'code',
      { ...zerosFor(WARNING_CODES), ...Object.fromEntries(warnings.map(({ code, count }) => [code, count])) },
    ]),
  ];
}
