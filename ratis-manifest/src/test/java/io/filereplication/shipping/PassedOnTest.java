package io.filereplication.shipping;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Array;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftGroupId;
import org.apache.ratis.protocol.RaftGroupMemberId;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.statemachine.StateMachine;
import org.apache.ratis.statemachine.StateMachine.EventApi;
import org.apache.ratis.statemachine.StateMachine.FollowerEventApi;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * A newer Ratis may add a method with a default. The wrapper would compile, and hide the application's implementation.
 */
class PassedOnTest {
    /** The wrapper handles these itself, and {@link ShippedStateMachineTest} checks them. */
    private static final Set<String> HANDLED = Set.of(
            "initialize", "pause", "reinitialize", "takeSnapshot", "followerEvent", "notifyInstallSnapshotFromLeader");

    static Stream<Method> methods() {
        return Stream.of(StateMachine.class, EventApi.class, FollowerEventApi.class)
                .flatMap(type -> Stream.of(type.getMethods()))
                .filter(method -> !Modifier.isStatic(method.getModifiers()));
    }

    @ParameterizedTest
    @MethodSource("methods")
    void theApplicationGetsTheCall(Method method) throws Exception {
        List<String> calls = new ArrayList<>();
        StateMachine own = (StateMachine) Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {StateMachine.class, EventApi.class, FollowerEventApi.class},
                (proxy, called, arguments) -> {
                    calls.add(signature(called));
                    return called.getReturnType().isInstance(proxy) ? proxy : null;
                });
        RaftGroupId group = RaftGroupId.randomId();
        Object wrapper = method.getDeclaringClass() == EventApi.class
                ? new ShippedEvents(own, RaftGroupMemberId.valueOf(RaftPeerId.valueOf("n1"), group), () -> {})
                : new ShippedStateMachine(own, group, null, 1);

        assertThat(wrapper.getClass()
                        .getMethod(method.getName(), method.getParameterTypes())
                        .getDeclaringClass())
                .isEqualTo(wrapper.getClass());
        if (!HANDLED.contains(method.getName())) {
            method.invoke(
                    wrapper,
                    Stream.of(method.getParameterTypes())
                            .map(type -> Array.get(Array.newInstance(type, 1), 0))
                            .toArray());
            assertThat(calls).contains(signature(method));
        }
    }

    private static String signature(Method method) {
        return method.getName() + List.of(method.getParameterTypes());
    }
}
