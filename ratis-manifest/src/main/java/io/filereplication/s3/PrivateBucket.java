package io.filereplication.s3;

import io.filereplication.s3.S3Exception.Code;
import java.util.List;
import java.util.Set;

/** The replies about features that we lack. They are Amazon's replies for a private bucket that uses none of them. */
final class PrivateBucket {
    private static final String ACL = "x-amz-acl";
    private static final String GRANT = "x-amz-grant-";
    private static final Set<String> PRIVATE_ACLS = Set.of("private", "bucket-owner-read", "bucket-owner-full-control");

    private PrivateBucket() {}

    /** Returns true for a header with an ACL that names only the one owner. */
    static boolean opensNothing(String header, String value) {
        return header.equals(ACL)
                ? PRIVATE_ACLS.stream().anyMatch(value::equalsIgnoreCase)
                : header.startsWith(GRANT) && value.replace("\"", "").equals("id=" + Xml.OWNER);
    }

    /** The bucket exists, and so does the object if the request names one. */
    static Reply reply(Operation operation, Request request, Body body) throws S3Exception {
        return switch (operation) {
            case GET_BUCKET_ACL, GET_OBJECT_ACL ->
                Reply.of(new Xml("AccessControlPolicy")
                        .addOwner("Owner")
                        .begin("AccessControlList")
                        .begin("Grant")
                        .begin(
                                "Grantee",
                                "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\"")
                        .add("ID", Xml.OWNER)
                        .add("DisplayName", Xml.OWNER)
                        .end()
                        .add("Permission", "FULL_CONTROL"));
            case PUT_BUCKET_ACL, PUT_OBJECT_ACL -> putAcl(request, body);
            case GET_BUCKET_LOCATION -> Reply.of(new Xml("LocationConstraint"));
            case GET_BUCKET_VERSIONING -> Reply.of(new Xml("VersioningConfiguration"));
            case GET_BUCKET_NOTIFICATION_CONFIGURATION -> Reply.of(new Xml("NotificationConfiguration"));
            case GET_BUCKET_LOGGING -> Reply.of(new Xml("BucketLoggingStatus"));
            case GET_BUCKET_ACCELERATE_CONFIGURATION -> Reply.of(new Xml("AccelerateConfiguration"));
            case GET_BUCKET_REQUEST_PAYMENT ->
                Reply.of(new Xml("RequestPaymentConfiguration").add("Payer", "BucketOwner"));
            case GET_OBJECT_TAGGING -> Reply.of(new Xml("Tagging").begin("TagSet"));
            case GET_BUCKET_POLICY, GET_BUCKET_POLICY_STATUS -> throw none(Code.NO_SUCH_BUCKET_POLICY, "policy");
            case GET_BUCKET_TAGGING -> throw none(Code.NO_SUCH_TAG_SET, "tags");
            case GET_BUCKET_CORS -> throw none(Code.NO_SUCH_CORS_CONFIGURATION, "CORS rules");
            case GET_BUCKET_LIFECYCLE_CONFIGURATION ->
                throw none(Code.NO_SUCH_LIFECYCLE_CONFIGURATION, "lifecycle rules");
            case GET_BUCKET_ENCRYPTION ->
                throw none(Code.SERVER_SIDE_ENCRYPTION_CONFIGURATION_NOT_FOUND_ERROR, "encryption");
            case GET_OBJECT_LOCK_CONFIGURATION -> throw none(Code.OBJECT_LOCK_CONFIGURATION_NOT_FOUND_ERROR, "locks");
            case GET_OBJECT_RETENTION, GET_OBJECT_LEGAL_HOLD ->
                throw none(Code.INVALID_REQUEST, "Object Lock Configuration");
            case GET_BUCKET_REPLICATION ->
                throw none(Code.REPLICATION_CONFIGURATION_NOT_FOUND_ERROR, "replication rules");
            case GET_BUCKET_WEBSITE -> throw none(Code.NO_SUCH_WEBSITE_CONFIGURATION, "website");
            case GET_PUBLIC_ACCESS_BLOCK ->
                throw none(Code.NO_SUCH_PUBLIC_ACCESS_BLOCK_CONFIGURATION, "public access to block");
            case GET_BUCKET_OWNERSHIP_CONTROLS ->
                throw none(Code.OWNERSHIP_CONTROLS_NOT_FOUND_ERROR, "ownership controls");
            default -> throw new IllegalArgumentException(request + " is not supported");
        };
    }

    private static S3Exception none(Code code, String feature) {
        return code.because("The bucket has no " + feature + ", and this endpoint cannot add any");
    }

    /** Accepts the ACL that everything has anyway. {@link Operation#requireSupported} has checked the headers. */
    private static Reply putAcl(Request request, Body body) throws S3Exception {
        boolean isPrivate =
                request.headers().keySet().stream().anyMatch(name -> name.equals(ACL) || name.startsWith(GRANT));
        if (body.sizeBytes() > 0) {
            isPrivate = XmlElement.parse(body.bytes(), "AccessControlPolicy").all("AccessControlList").stream()
                    .flatMap(list -> list.children().stream())
                    .allMatch(PrivateBucket::isForOwner);
        }
        if (!isPrivate) {
            throw Code.NOT_IMPLEMENTED.because(
                    "Only the ACL 'private' is supported: give other clients a key, or a presigned URL");
        }
        return Reply.empty(200);
    }

    private static boolean isForOwner(XmlElement grant) {
        List<XmlElement> grantees = grant.all("Grantee");
        return grantees.size() == 1 && grantees.get(0).textOf("ID").strip().equals(Xml.OWNER);
    }
}
