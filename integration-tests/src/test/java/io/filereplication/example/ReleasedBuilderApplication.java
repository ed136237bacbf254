package io.filereplication.example;

import io.filereplication.plugin.FileReplicationServer;

/**
 * A {@link ReleasedApplication} that uses the builder in place of the plugin. {@link MixedApplicationIT} compiles this
 * source against a released jar, so it may use only the API of 0.5.0.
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
