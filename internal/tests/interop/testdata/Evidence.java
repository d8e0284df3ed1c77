// Bouncy Castle's side of TestEvidence. Usage: Evidence.java IN OUT URL
//
// It prints a verdict for each NAME.ers in the folder IN, with the document NAME.doc and with a changed one. Then it writes
// records of its own to the folder OUT, with tokens from the authority at URL.

import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Date;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.bouncycastle.asn1.ASN1ObjectIdentifier;
import org.bouncycastle.asn1.cms.ContentInfo;
import org.bouncycastle.asn1.nist.NISTObjectIdentifiers;
import org.bouncycastle.asn1.tsp.ArchiveTimeStamp;
import org.bouncycastle.asn1.tsp.ArchiveTimeStampChain;
import org.bouncycastle.asn1.x509.AlgorithmIdentifier;
import org.bouncycastle.cert.X509CertificateHolder;
import org.bouncycastle.cms.SignerInformationVerifier;
import org.bouncycastle.cms.jcajce.JcaSimpleSignerInfoVerifierBuilder;
import org.bouncycastle.operator.DigestCalculator;
import org.bouncycastle.operator.DigestCalculatorProvider;
import org.bouncycastle.operator.bc.BcDigestCalculatorProvider;
import org.bouncycastle.tsp.TimeStampRequest;
import org.bouncycastle.tsp.TimeStampRequestGenerator;
import org.bouncycastle.tsp.TimeStampResponse;
import org.bouncycastle.tsp.TimeStampToken;
import org.bouncycastle.tsp.ers.ERSArchiveTimeStampGenerator;
import org.bouncycastle.tsp.ers.ERSByteData;
import org.bouncycastle.tsp.ers.ERSData;
import org.bouncycastle.tsp.ers.ERSDataGroup;
import org.bouncycastle.tsp.ers.ERSEvidenceRecord;
import org.bouncycastle.tsp.ers.ERSEvidenceRecordGenerator;
import org.bouncycastle.tsp.ers.ERSException;

public class Evidence {
  static final DigestCalculatorProvider DIGESTS = new BcDigestCalculatorProvider();
  static final Set<ContentInfo> VERIFIED = new HashSet<>();

  public static void main(String[] args) throws Exception {
    try (var files = Files.newDirectoryStream(Path.of(args[0]), "*.ers")) {
      for (Path file : files) {
        String name = file.getFileName().toString().replace(".ers", "");
        System.out.println(name + " " + verdict(Files.readAllBytes(file), Files.readAllBytes(file.resolveSibling(name + ".doc"))));
      }
    }
    generate(Path.of(args[1]), URI.create(args[2]));
  }

  static String verdict(byte[] encoded, byte[] document) {
    Date later = new Date(System.currentTimeMillis() + 60_000);
    try {
      ERSEvidenceRecord record = new ERSEvidenceRecord(encoded, DIGESTS);
      record.validatePresent(new ERSByteData(document), later);
      int stamps = verifyTokens(record);
      try {
        record.validatePresent(new ERSByteData(Arrays.copyOf(document, document.length + 1)), later);
        return "accepts a changed document";
      } catch (ERSException expected) {
        return "valid with " + stamps + " stamps";
      }
    } catch (Exception e) {
      return e.toString();
    }
  }

  // ERSEvidenceRecord.validate checks the signature of only one token.
  static int verifyTokens(ERSEvidenceRecord record) throws Exception {
    int stamps = 0;
    for (ArchiveTimeStampChain chain : record.toASN1Structure().getArchiveTimeStampSequence().getArchiveTimeStampChains()) {
      for (ArchiveTimeStamp stamp : chain.getArchiveTimestamps()) {
        stamps++;
        if (!VERIFIED.contains(stamp.getTimeStamp())) {
          TimeStampToken token = new TimeStampToken(stamp.getTimeStamp());
          token.validate(verifier(signerOf(token)));
          VERIFIED.add(stamp.getTimeStamp());
        }
      }
    }
    record.validate(verifier(record.getSigningCertificate()));
    return stamps;
  }

  static X509CertificateHolder signerOf(TimeStampToken token) {
    return token.getCertificates().getMatches(null).stream().filter(token.getSID()::match).findFirst().orElseThrow();
  }

  static SignerInformationVerifier verifier(X509CertificateHolder certificate) throws Exception {
    return new JcaSimpleSignerInfoVerifierBuilder().build(certificate);
  }

  static DigestCalculator digest(ASN1ObjectIdentifier id) throws Exception {
    return DIGESTS.get(new AlgorithmIdentifier(id));
  }

  static TimeStampResponse ask(URI authority, TimeStampRequest request) throws Exception {
    HttpURLConnection connection = (HttpURLConnection) authority.toURL().openConnection(Proxy.NO_PROXY);
    connection.setDoOutput(true);
    connection.getOutputStream().write(request.getEncoded());
    return new TimeStampResponse(connection.getInputStream().readAllBytes());
  }

  static void generate(Path out, URI authority) throws Exception {
    TimeStampRequestGenerator requests = new TimeStampRequestGenerator();
    requests.setCertReq(true);
    for (List<String> objects : List.of(List.of("alone"), List.of("a", "b", "c+d+e", "f", "g"))) { // c, d and e are a group
      ERSArchiveTimeStampGenerator generator = new ERSArchiveTimeStampGenerator(digest(NISTObjectIdentifiers.id_sha256));
      objects.forEach(object -> generator.addData(data(object)));
      TimeStampResponse first = ask(authority, generator.generateTimeStampRequest(requests));
      for (ERSEvidenceRecord record : new ERSEvidenceRecordGenerator(DIGESTS).generate(generator.generateArchiveTimeStamps(first))) {
        String object = objectOf(record, objects);
        write(out, object, 1, record);
        for (int stamps = 2; stamps <= 5; stamps++) {
          if (stamps == 4) {
            DigestCalculator sha512 = digest(NISTObjectIdentifiers.id_sha512);
            record = record.renewHash(sha512, data(object), ask(authority, record.generateHashRenewalRequest(sha512, data(object), requests)));
          } else {
            record = record.renewTimeStamp(ask(authority, record.generateTimeStampRenewalRequest(requests)));
          }
          write(out, object, stamps, record);
        }
      }
    }
  }

  static ERSData data(String object) {
    List<ERSData> members = Arrays.stream(object.split("\\+")).<ERSData>map(member -> new ERSByteData(member.getBytes())).toList();
    return members.size() == 1 ? members.get(0) : new ERSDataGroup(members);
  }

  static String objectOf(ERSEvidenceRecord record, List<String> objects) {
    for (String object : objects) {
      try {
        record.validatePresent(data(object), new Date(System.currentTimeMillis() + 60_000));
        return object;
      } catch (ERSException another) {
        continue;
      }
    }
    throw new IllegalStateException("a record is for none of " + objects);
  }

  // The name of a file is the document and the number of stamps.
  static void write(Path out, String object, int stamps, ERSEvidenceRecord record) throws Exception {
    for (String member : object.split("\\+")) {
      Files.write(out.resolve(member + "." + stamps), record.getEncoded());
    }
  }
}
