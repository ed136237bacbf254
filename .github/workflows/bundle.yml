# Builds the signed bundle of a tag, and sends it to no registry. docs/internals/releases.md has the owner's steps.
name: Bundle

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  bundle:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false

      # Without a cache, no file of another run gets into a release.
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25

      # The runner has an older Maven. Outside the project, it can fetch the one that the build requires.
      - name: Install Maven
        working-directory: ${{ runner.temp }}
        run: |
          mvn -B -ntp -q dependency:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
          tar -xzf apache-maven-3.10.3-bin.tar.gz
          echo "$PWD/apache-maven-3.10.3/bin" >> "$GITHUB_PATH"

      - name: Check the tag and the owner's properties
        run: |
          version=$(sed -n 's|^  <version>\(.*\)</version>$|\1|p' pom.xml)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but pom.xml has the version $version." >&2
            exit 1
          fi
          mvn -B -ntp -q -N -Prelease,publish validate

      - name: Check the jars, and a bundle with a throw-away key
        run: mvn -B -ntp -q -Prelease -Dit.test=PublishedJarsIT,BundleIT verify

      - name: Import the signing key
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
        run: gpg --batch --import <<< "${SIGNING_KEY:?Set this secret, as docs/internals/releases.md describes.}"

      - name: Build the bundle
        env:
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
        run: mvn -B -ntp -Plibrary,release,publish clean verify

      - name: Keep the bundle with this run
        uses: actions/upload-artifact@v7
        with:
          name: unpack-to-get-the-bundle
          path: target/*-bundle.zip
          if-no-files-found: error
