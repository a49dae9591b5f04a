<!-- One library and a logger. ../install names the library, so a framework gets the client that it asks for. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>wavetank</groupId>
  <artifactId>clients</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>2.0.17</version></dependency>
    <dependency>
      <groupId>${client.group}</groupId><artifactId>${client.artifact}</artifactId><version>${client.release}</version>
    </dependency>
  </dependencies>
</project>
