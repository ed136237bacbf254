package io.filereplication.upgrade;

import io.filereplication.plugin.FileReplicationServer;

/**
 * A {@link ReleasedApplication} that uses the builder in place of the plugin. {@link MixedApplicationIT} compiles this
 * source against a released jar, so it may use only that release's API.
 */
final class ReleasedBuilderApplication {
    private ReleasedBuilderApplication() {}

    public static void main(String[] arguments) throws Exception {
        ReleasedApplication application = new ReleasedApplication(arguments);
        FileReplicationServer server = FileReplicationServer.newBuilder()
                .setServerId(application.self.getId())
                .setGroup(application.members)
                .setProperties(application.properties)
                .setStateMachineRegistry(application.counters::get)
                .setFiles(application.directory, ReleasedApplication.port(application.self.getDataStreamAddress()))
                .configurePlugin(
                        plugin -> plugin.setSecrets(application.secrets).tlsFromSecret())
                .configureGroups(application::withEvents)
                .build();
        server.start();
        application.addFurtherGroup(server.server());
        application.work(server.plugin(), server);
    }
}
