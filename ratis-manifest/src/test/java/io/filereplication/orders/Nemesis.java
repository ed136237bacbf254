package io.filereplication.orders;

import static io.filereplication.orders.Pace.timeouts;

import io.filereplication.orders.Links.Lane;
import io.filereplication.orders.Links.Route;
import io.filereplication.orders.Options.Fault;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.BooleanSupplier;

/**
 * Disturbs one group in episodes. An episode stalls the connections until candidates appear, releases their messages in
 * a random order while some lanes starve, and then heals the network. A leader that has survived is usually cut off
 * first, so that its messages arrive after the next election. Each episode draws its own style, because no single one
 * reaches every order.
 */
final class Nemesis {
    private final SearchedGroup group;
    private final Watch watch;
    private final Operator operator;
    private final Options options;
    private final Tally tally;
    private final Random random;

    Nemesis(SearchedGroup group, Watch watch, Operator operator, Options options, Tally tally, Random random) {
        this.group = group;
        this.watch = watch;
        this.operator = operator;
        this.options = options;
        this.tally = tally;
        this.random = random;
    }

    /** Runs a few episodes, between which the members need not catch up. */
    void runEpisodes() {
        runEpisode();
        for (int more = random.nextInt(4); more > 0 && !group.isOver(); more--) {
            watch.awaitCommit();
            runEpisode();
        }
    }

    private void runEpisode() {
        tally.count(Tally.Event.EPISODES);
        group.history.add("AN EPISODE BEGINS");
        watch.setRequestGap(timeouts(pick(0.33, 1.0, 1.0)));
        if (options.has(Fault.PAUSES)) {
            group.pauses.choose(random);
        }
        double gapTimeouts = pick(0.01, 0.02, 0.04);
        Map.Entry<Long, Node> leader = group.checker.newestLeader();
        BooleanSupplier hasSuccessor = () -> !group.checker.newestLeader().equals(leader);
        stall();
        releaseAtRandom(gapTimeouts);
        if (!hasSuccessor.getAsBoolean() && random.nextInt(5) > 0) {
            isolate(leader.getValue());
            watch.passUntil(timeouts(5), hasSuccessor);
        }
        heal(gapTimeouts);
        group.pauses.clear();
        group.history.add("THE NETWORK IS HEALTHY");
    }

    /** The connections of one member may stall earlier than the others, so that it falls behind. */
    private void stall() {
        double share = pick(1.0, 1.0, 1.0, 0.7);
        Node first = anyMember();
        for (Lane lane : group.links.lanes()) {
            if (lane.route.connects(first) && random.nextDouble() < share) {
                lane.stall();
            }
        }
        operator.act(random);
        watch.pass(timeouts(pick(0.0, 1.0, 2.0, 3.0) * random.nextDouble()));
        group.links.lanes().stream().filter(_ -> random.nextDouble() < share).forEach(Lane::stall);
        int candidates = pick(1, 2, 2);
        watch.passUntil(timeouts(4), () -> candidates() >= candidates);
    }

    private long candidates() {
        return group.members().stream()
                .filter(member -> member.getInfo().isCandidate())
                .count();
    }

    private void releaseAtRandom(double gapTimeouts) {
        List<Lane> starving = chooseStarving();
        double opens = pick(0.0, 0.1, 0.5);
        for (int steps = pick(15, 30, 60); steps > 0; steps--) {
            watch.pass(timeouts(gapTimeouts * random.nextExponential()));
            List<Lane> waiting = group.links.lanes().stream()
                    .filter(lane -> lane.holdsMessages() && !starving.contains(lane))
                    .toList();
            if (!waiting.isEmpty()) {
                Lane lane = pickFrom(waiting);
                lane.release(random.nextBoolean() ? 2 : Integer.MAX_VALUE);
                if (random.nextDouble() < opens) {
                    lane.open();
                }
            }
            if (random.nextInt(10) == 0 && !starving.isEmpty()) {
                starving.remove(random.nextInt(starving.size()));
            }
            if (random.nextBoolean()) {
                pickFrom(group.links.lanes()).stall();
            }
            if (options.has(Fault.RESETS) && random.nextInt(25) == 0) {
                resetAConnection();
            }
            if (random.nextInt(40) == 0) {
                operator.act(random);
            }
        }
    }

    /**
     * Slowness comes in families: a caller, a receiver, or the connections for heartbeats. With independent lanes, a
     * message hardly ever stays behind a whole election.
     */
    private List<Lane> chooseStarving() {
        Map<String, Double> families = new HashMap<>();
        Map<Lane, Double> speeds = new HashMap<>();
        double spread = pick(0.0, 0.3, 2.0);
        List<Lane> lanes = group.links.lanes();
        for (Lane lane : lanes) {
            Route route = lane.route;
            double speed = spread * random.nextGaussian();
            for (String family :
                    List.of("from " + route.caller(), "to " + route.receiver(), "" + route.isForHeartbeats())) {
                speed += families.computeIfAbsent(family, _ -> random.nextGaussian());
            }
            speeds.put(lane, speed);
        }
        double[] busy = lanes.stream()
                .filter(Lane::holdsMessages)
                .mapToDouble(speeds::get)
                .sorted()
                .toArray();
        double limit = busy.length == 0 ? 0 : busy[(int) (busy.length * random.nextDouble(0.3, 0.9))];
        return new ArrayList<>(
                lanes.stream().filter(lane -> speeds.get(lane) < limit).toList());
    }

    private void resetAConnection() {
        List<Route> routes = group.links.busyRoutes();
        if (routes.isEmpty()) {
            return;
        }
        Route route = pickFrom(routes);
        tally.count(Tally.Event.RESETS);
        group.history.add("RESET of", route);
        if (random.nextBoolean()) {
            group.links.connection(route).requests().dropAll();
        }
        Links.Connection fresh = group.links.reset(route);
        if (random.nextBoolean()) {
            fresh.requests().stall();
        }
    }

    private void isolate(Node node) {
        for (Lane lane : group.links.lanes()) {
            if (lane.route.connects(node)) {
                lane.stall();
            } else {
                lane.open();
            }
        }
    }

    /** The lanes open in any order. Often one member hears the news last. */
    private void heal(double gapTimeouts) {
        Node last = random.nextInt(4) == 0 ? Node.CLIENT : anyMember();
        List<Lane> lanes = new ArrayList<>(group.links.lanes());
        Collections.shuffle(lanes, random);
        lanes.sort(Comparator.comparing(lane -> lane.destination() == last));
        for (Lane lane : lanes) {
            if (lane.holdsMessages()) {
                watch.pass(timeouts(gapTimeouts * random.nextExponential()));
            }
            lane.open();
        }
        group.links.heal();
    }

    private Node anyMember() {
        return pickFrom(List.copyOf(watch.stayingMembers()));
    }

    private int pick(int... values) {
        return values[random.nextInt(values.length)];
    }

    private double pick(double... values) {
        return values[random.nextInt(values.length)];
    }

    private <T> T pickFrom(List<T> values) {
        return values.get(random.nextInt(values.size()));
    }
}
